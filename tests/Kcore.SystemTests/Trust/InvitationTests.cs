using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Trust;

/// <summary>A token ends, and says why.</summary>
public sealed class InvitationTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [Fact]
    public Task Each_end_of_a_token_has_its_own_cause_and_any_member_passes_a_question_on() => OwnLan.OnAsync(3, output, async lan =>
    {
        LanNode first = lan.Nodes[0], second = lan.Nodes[1], late = lan.Nodes[2];
        first.Start(new DaemonSettings { SharedKey = false, Mdns = false });
        second.Start(new DaemonSettings { SharedKey = false, Mdns = false, Join = [first.Address] });
        late.Start(new DaemonSettings { SharedKey = false, Mdns = false, Join = [second.Address] });
        foreach (LanNode node in lan.Nodes)
        {
            await NodeLan.OneClusterAsync([node], Timeout);
        }

        JoinTokenReply single = await TokenAsync(first, "--uses", "1"), brief = await TokenAsync(first, "--ttl", "1s");
        JoinTokenReply revoked = await TokenAsync(first), outdated = await TokenAsync(first);
        (await second.KctlAsync("cluster", "join", single.Token)).OrThrow();
        await NodeLan.OneClusterAsync([first, second], Timeout);
        await Until.SeenAsync("another node revokes a token", async () =>
            await second.KctlAsync("cluster", "revoke", revoked.Id!) is { ExitCode: not 0 } unknown ? unknown.ToString() : null);
        await Until.SeenAsync("the first node lists the states", async () =>
        {
            string states = string.Join(", ", (await ListAsync(first)).Select(one => $"{one.State} {string.Join(' ', one.UsedBy)}".Trim()));
            return states == $"used {second.Name}, expired, revoked, open" ? null : states;
        });
        EventInfo use = Assert.Single(await first.EventsAsync(), e => e.Type == "InvitationUsed");
        Assert.Equal($"host {second.Name} has got the cluster key with invitation {single.Id}", use.Message);

        string ownKey = await File.ReadAllTextAsync(late.KeyPath);
        await RefusedAsync(single.Token, "as many hosts as it allows");
        await RefusedAsync(brief.Token, "has expired");
        await RefusedAsync(revoked.Token, "was revoked");
        await RefusedAsync(revoked.Token[..^3], "no join token, or not all of it");
        await Until.SeenAsync("the key is rotated", async () =>
            await first.KctlAsync("cluster", "rotate-key") is { ExitCode: not 0 } early ? early.ToString() : null);
        await RefusedAsync(outdated.Token, "the cluster key was changed");
        Assert.Equal(ownKey, await File.ReadAllTextAsync(late.KeyPath));
        Assert.Empty((await late.StatusAsync()).Degraded);

        string last = (await TokenAsync(first)).Token;
        (await late.KctlAsync(["node", "install", "--token", last], Timeout)).OrThrow();
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);

        // A node that has left is reset only for a valid token, and its check costs no use.
        (await late.KctlAsync(["node", "leave"], Timeout)).OrThrow();
        await RefusedAsync(last, "a node was removed");
        Assert.Equal("left", (await late.StatusAsync()).Phase);
        (await late.KctlAsync("cluster", "join", (await TokenAsync(first, "--uses", "1")).Token)).OrThrow();
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);

        async Task RefusedAsync(string token, string cause)
        {
            KctlResult result = await late.KctlAsync(["node", "install", "--token", token], Timeout);
            Assert.True(result.ExitCode is 2 or 4 && result.Stderr.Contains(cause, StringComparison.Ordinal), result.ToString());
        }
    });

    private static async Task<JoinTokenReply> TokenAsync(LanNode node, params string[] flags) =>
        (await node.KctlAsync(["cluster", "token", "-o", "json", .. flags])).OrThrow().Read(ApiJson.Default.JoinTokenReply);

    private static async Task<InvitationInfo[]> ListAsync(LanNode node) =>
        [.. (await node.KctlAsync("cluster", "invitations", "-o", "json")).OrThrow().Read(ApiJson.Default.ImmutableArrayInvitationInfo)];
}
