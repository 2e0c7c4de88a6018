using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Output;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

public sealed class RestoreVmTests
{
    /// <summary>The first node of a new cluster refuses every protection. Another one refuses only itself as the place of the copy.</summary>
    [Theory]
    [InlineData(0, true, "node-b")]
    [InlineData(1, true, null)]
    [InlineData(2, null, null)]
    public void A_VM_returns_with_as_much_protection_as_is_possible(int refusals, bool? protect, string? copyOn)
    {
        int left = refusals;
        using var daemon = new FakeDaemon(_ => left-- > 0 ? Reply(Samples.Problem("FailedPrecondition"), 409) : Reply("{}"));
        var session = new Session(
            new Surroundings(TextWriter.Null, TextWriter.Null, _ => null, TimeProvider.System, _ => { }, false, false, () => Stream.Null, CancellationToken.None),
            OutputFormat.Table,
            new DaemonClient(daemon.Path, CancellationToken.None));
        var asked = new CreateVmRequest { Name = "db-01", Protect = true, CopyOn = "node-b" };

        (CreateVmRequest possible, Problem? reason) = RestoreVm.Protectable(session, asked);

        Assert.Equal(asked with { Protect = protect, CopyOn = copyOn }, possible);
        Assert.Equal(refusals == 0 ? null : "it is so", reason?.Message);
    }
}
