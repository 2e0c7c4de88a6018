using System.Text;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>Runs the shell commands of an upgrade as root on the hosts.</summary>
/// <param name="localNode">The id of the node on which kctl runs, or null. All others are reached by ssh.</param>
internal sealed class HostShell(Surroundings around, string? localNode)
{
    private const string MarkFile = "/var/lib/kcore/upgrade";

    /// <summary>The exit code of ssh for a connection that fails or ends.</summary>
    private const int Disconnected = 255;

    private const string Facts = $$"""
        dpkg --print-architecture
        dpkg-query --show --showformat="\${db:Status-Status} \${Version}" kcore; echo
        cat /proc/sys/kernel/random/boot_id
        if [ -e /run/reboot-required ]; then echo yes; else echo no; fi
        cat {{MarkFile}} 2>/dev/null || true
        """;

    public bool IsLocal(NodeSummary node) => node.Id == localNode;

    /// <param name="isQuiet">Hides the errors of ssh, for a host that is expected to be down.</param>
    /// <returns>Null unless root can log in and finds the daemon of this node. In the network of kctl, the address could belong to another machine.</returns>
    public UpgradeHost? Inspect(NodeSummary node, bool isQuiet = false)
    {
        string check = $"[ $(id -u) = 0 ] && kctl status --socket {Routes.DefaultSocket} -o json 2>/dev/null | grep -q \"nodeId.*{node.Id}\" || exit 1";
        using var output = new MemoryStream();
        int code = around.Run(Call(node, $"{check}\n{Facts}", isQuiet) with { Output = output });
        if (code != 0 || Encoding.UTF8.GetString(output.ToArray()).Split('\n') is not [.., var architecture, var package, var boot, var request, var mark])
        {
            return null;
        }

        return new UpgradeHost(
            node,
            architecture,
            package.Split(' ') is ["installed", var installed] ? installed : null,
            boot,
            request == "yes",
            mark.Split(' ') is [var version, var before, var drain] ? new RebootMark(version, before, drain == "refill") : null);
    }

    public void Install(NodeSummary node, DebianPackage package)
    {
        using Stream file = DebianPackage.Open(package.Path);
        Check(node, "the installation", around.Run(Call(node, DebianPackage.InstallFromInput(node.Witness == true)) with { Input = file }));
    }

    public void Store(NodeSummary node, RebootMark mark)
    {
        using var text = new MemoryStream(Encoding.UTF8.GetBytes($"{mark.Version} {mark.BootId} {(mark.NeedsRefill ? "refill" : "keep")}"));
        const string Replace = $"f={MarkFile}; cat >$f.new && [ -s $f.new ] && sync $f.new && mv $f.new $f && sync $(dirname $f)";
        Check(node, $"writing {MarkFile}", around.Run(Call(node, Replace) with { Input = text }));
    }

    public void Reboot(NodeSummary node)
    {
        // The shutdown may end the connection before the command returns.
        int code = around.Run(Call(node, "systemctl reboot"));
        Check(node, "systemctl reboot", code == Disconnected ? 0 : code);
    }

    /// <param name="script">Shell commands without single quotes.</param>
    private ProgramCall Call(NodeSummary node, string script, bool isQuiet = false) => IsLocal(node)
        ? new ProgramCall("sh", ["-c", script], Stream.Null)
        : new ProgramCall(
            "ssh",
            [
                .. isQuiet ? (string[])["-q"] : [], "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10",
                "--", $"root@{node.Address}", $"sh -c '{script}'",
            ],
            Stream.Null);

    private void Check(NodeSummary node, string action, int code)
    {
        around.Interrupted.ThrowIfCancellationRequested();
        if (code != 0)
        {
            throw new CommandFailure(
                new Problem(ErrorCode.FailedPrecondition, $"{action} failed on node {node.Name} with exit code {code}; its output is above", [], null));
        }
    }
}
