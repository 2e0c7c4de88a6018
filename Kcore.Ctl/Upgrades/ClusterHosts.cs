using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>Reaches the hosts of the nodes as root.</summary>
/// <param name="localNode">The id of the node on which kctl runs, or null. All others are reached by ssh.</param>
internal sealed class ClusterHosts(Surroundings around, string? localNode)
{
    public bool IsLocal(NodeSummary node) => node.Id == localNode;

    public HostShell ShellOf(NodeSummary node) => new(around, $"node {node.Name}", IsLocal(node) ? null : $"root@{node.Address}");

    /// <exception cref="ProblemException">The host cannot be reached.</exception>
    public UpgradeHost Inspect(NodeSummary node) => TryInspect(node, isQuiet: false) ?? throw Unreachable(node);

    /// <inheritdoc cref="HostShell.Run" path="/param[@name='isQuiet']"/>
    /// <returns>
    /// Null unless root can log in, and finds the package and no daemon of another node. In the network of kctl, the address could belong to another machine.
    /// </returns>
    public UpgradeHost? TryInspect(NodeSummary node, bool isQuiet) =>
        ShellOf(node).Ask(["facts"], isQuiet) is { } facts && (facts["node"] ?? node.Id) == node.Id ? UpgradeHost.Of(node, facts) : null;

    public void Store(NodeSummary node, RebootMark mark) => ShellOf(node).Do("storing the progress", ["mark", mark.Text]);

    public void Reboot(NodeSummary node)
    {
        // The shutdown may end the connection before the command returns.
        int code = ShellOf(node).Run(["reboot"]);
        ShellOf(node).Check("systemctl reboot", code == HostShell.Disconnected ? 0 : code);
    }

    public CommandFailure Unreachable(NodeSummary node) => new(
        IsLocal(node) ? new Problem(ErrorCode.PermissionDenied, $"this command must run as root on node {node.Name}, or with KCORE_HOST", [], null)
        : node.Status == "alive"
            ? new Problem(
                ErrorCode.FailedPrecondition, $"ssh does not reach node {node.Name} as root", [],
                Remedy.Run($"ssh root@{node.Address} kctl status"))
            : new Problem(
                ErrorCode.FailedPrecondition,
                $"node {node.Name} is {node.Status}, ssh does not reach it, and this command needs all nodes",
                [$"if it will not return: kctl node remove {node.Name}"],
                Remedy.Run($"kctl wait node {node.Name} --timeout 10m")));
}
