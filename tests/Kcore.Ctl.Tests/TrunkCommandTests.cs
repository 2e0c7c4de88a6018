using Kcore.Transfers.Manifests;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>How the VLANs of a command or a manifest reach their NIC.</summary>
public sealed class TrunkCommandTests
{
    [Theory]
    [InlineData("create vm gw --image a --network lan --vlans 10 --vlans 20-29", """[{"network":"lan","vlans":"10,20-29"}]""")]
    [InlineData("create vm gw --image a --network wan --network lan --vlans lan=10", """[{"network":"wan"},{"network":"lan","vlans":"10"}]""")]
    [InlineData("attach nic --vm gw --network lan --vlans 10", """{"network":"lan","vlans":"10"}""")]
    [InlineData("set vm gw --vlans none", """{"vlans":"none"}""")]
    [InlineData("set nic router --network lan --vlans 10", """{"vlans":"10"}""")]
    public void The_lists_are_sent_for_their_NIC(string command, string expected)
    {
        using var daemon = new FakeDaemon(_ => Reply("{}"));

        Kctl.Run(daemon.Path, command.Split(' '));

        Assert.Contains(expected, daemon.LastBody, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--vlans 10", "needs --network")]
    [InlineData("--network wan --network lan --vlans 10", "--vlans lan=10")]
    [InlineData("--network lan --vlans wan=10", "must name one of the networks")]
    public void The_network_of_a_list_is_not_guessed(string flags, string cause) =>
        Assert.Contains(cause, Kctl.Run("/nowhere", ["create", "vm", "gw", "--image", "a", .. flags.Split(' ')]).Error, StringComparison.Ordinal);

    [Theory]
    [InlineData("vlans: 10,20-29", "10,20-29")]
    [InlineData("vlans: [10, 20-29]", "10,20-29")]
    [InlineData("vlans:", "")]
    [InlineData("", null)]
    public void A_manifest_has_a_text_or_a_list(string field, string? expected)
    {
        string text = $"kind: VM\nmetadata: {{name: gw}}\nspec:\n  disks: [{{image: a}}]\n  nics:\n    - network: lan\n      {field}\n";

        Assert.Equal(expected, ((Manifest.Vm)ManifestFile.Parse("f", text)[0]).Request.Nics!.Value[0].Vlans);
    }
}
