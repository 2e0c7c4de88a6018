using System.Globalization;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Nics;

public sealed partial class LateAddressTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task A_request_waits_longer_for_its_address_while_there_is_a_quorum()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        await node.Networks(vxlanDisabled: false).CreateAsync(new CreateNetworkRequest { Name = "private", Type = "vxlan", GatewayIp = "10.88.0.1" }, updates: false, default);
        var time = new SteppedTime();
        var nics = new NicService(node.Self, node.Catalog, node.Get<AttachmentTable>(), new NicFaults(), node.Quorum, null!, null!, node.Identity, node.Events, time);

        // No loop asks the log, so the address never arrives.
        Task<NicInfo> attaching = nics.AttachAsync(new AttachNicRequest { Name = "web-01", Network = "private" }, default);
        for (uint i = 0; !attaching.IsCompleted; i++)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            await node.Proposals.ProposeAsync(Commands.Release(100 + i), Timeout, default);
        }

        RefusedException refused = await Assert.ThrowsAsync<RefusedException>(() => attaching);
        Assert.Equal(ErrorCode.Unavailable, refused.Problem.Code);
        Assert.InRange(int.Parse(Waited().Match(refused.Message).Groups["seconds"].Value, CultureInfo.InvariantCulture), 20, int.MaxValue);
    }

    [GeneratedRegex("no address within (?<seconds>[0-9]+) s", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Waited();
}
