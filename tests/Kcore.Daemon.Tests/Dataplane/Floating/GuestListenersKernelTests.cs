using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Floating;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;

namespace Kcore.Daemon.Tests.Dataplane.Floating;

public sealed class GuestListenersKernelTests
{
    private static readonly IPAddress _vip = IPAddress.Parse(FloatingCatalog.Vip);

    [Fact]
    public async Task A_guest_with_a_virtual_MAC_is_heard_at_its_port_also_after_the_port_was_created_again()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string master = lab.AddNamespace("master"), web = lab.AddNamespace("web");
        LocalNicIntent nic = Intents.Netns("master", 1, $"/run/netns/{master}") with { AllowSpoofing = true };
        var intent = new DataplaneIntent(node.Self, [LabNode.Overlay(nic, Intents.Netns("web", 2, $"/run/netns/{web}"))], []);
        node.Start();
        await node.ConvergeAsync(intent);
        using NetworkNamespace host = NetworkNamespace.Named(node.Namespace);
        using GuestListeners listeners = new(new HomeNamespace(host), TimeProvider.System);
        Assert.Equal("master", Assert.Single(await listeners.ReadAsync(intent)).Name);

        // The answer with the address of the NIC is filtered, and the request of the neighbour only leaves by the port.
        KernelLab.In(web, $"ping -c 1 -W 30 {nic.Address}");
        await AnswersAsync();

        KernelLab.Ip(node.Namespace, $"link delete {nic.Device}");
        await Task.WhenAny(listeners.Pending).WaitAsync(TimeSpan.FromSeconds(60));
        await KernelLab.UntilAsync(
            () => KernelLab.TryRun("ip", $"netns exec {web} ping -c 1 -W 1 {nic.Address}").ExitCode == 0, "the port to be repaired");
        await AnswersAsync();

        async Task AnswersAsync()
        {
            KernelLab.Ip(master, "link add vrrp link eth0 address 00:00:5e:00:01:33 type macvlan mode private");
            KernelLab.Ip(master, $"addr add {_vip}/32 dev vrrp");
            KernelLab.Ip(master, "link set vrrp up");
            Assert.Empty(Assert.Single(await listeners.ReadAsync(intent)).Senders);

            listeners.Probe([(AttachmentId.Parse(nic.AttachmentId), _vip)]);
            await Task.WhenAny(listeners.Pending).WaitAsync(TimeSpan.FromSeconds(60));
            Assert.Equal([_vip], Assert.Single(await listeners.ReadAsync(intent)).Senders.AsEnumerable());
        }
    }
}
