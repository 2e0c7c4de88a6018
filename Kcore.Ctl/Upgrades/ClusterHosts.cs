using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>Reaches the hosts of the nodes as root.</summary>
/// <param name="localNode">The id of the node on which kctl runs, or null. All others are reached by ssh.</param>
/// <param name="user">The user for ssh. Any other than root needs sudo.</param>
internal sealed class ClusterHosts(Surroundings around, string? localNode, string user, SudoLogins sudo)
{
    public const string Root = "root";

    public bool IsLocal(NodeSummary node) => node.Id == localNode;

    public HostShell ShellOf(NodeSummary node) => new(around, $"node {node.Name}", IsLocal(node) ? null : (LoginOf(node), sudo));

    /// <exception cref="ProblemException">The host cannot be reached.</exception>
    public UpgradeHost Inspect(NodeSummary node) => TryInspect(node, isQuiet: false) ?? throw Unreachable(node);

    /// <inheritdoc cref="HostShell.Run" path="/param[@name='isQuiet']"/>
    /// <returns>
    /// Null unless the user can log in, and finds the package and no daemon of another node.
    /// In the network of kctl, the address could belong to another machine.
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
            ? LoginFailure(node)
            : new Problem(
                ErrorCode.FailedPrecondition,
                $"node {node.Name} is {node.Status}, ssh does not reach it, and this command needs all nodes",
                [$"if it will not return: kctl node remove {node.Name}"],
                Remedy.Run($"kctl wait node {node.Name} --timeout 10m")));

    private string LoginOf(NodeSummary node) => $"{user}@{node.Address}";

    private Problem LoginFailure(NodeSummary node)
    {
        string message = $"ssh does not reach node {node.Name} as {user}";
        return user == Root
            ? new Problem(
                ErrorCode.FailedPrecondition, message, ["if root cannot log in, --ssh-user names a user with sudo"],
                Remedy.Run($"ssh {LoginOf(node)} kctl status"))
            : new Problem(
                ErrorCode.FailedPrecondition, message, ["if kctl runs under sudo, ssh uses the keys of root"],
                Remedy.Run($"ssh -t {LoginOf(node)} sudo kctl status"));
    }
}
