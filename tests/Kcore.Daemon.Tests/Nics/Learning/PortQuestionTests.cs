using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Nics.Learning;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.Netlink.Namespaces;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Nics.Learning;

public sealed class PortQuestionTests
{
    [Fact]
    public async Task Only_the_guest_answers_and_its_node_needs_no_route()
    {
        await using KernelLab lab = new();
        string host = lab.AddNamespace("host");
        KernelLab.Ip(host, "link add lan up type bridge");
        foreach (int i in (int[])[1, 2])
        {
            string guest = lab.AddNamespace($"guest{i}");
            KernelLab.Ip(host, $"link add port{i} up master lan type veth peer eth0 address 52:54:00:00:00:0{i} netns {guest}");
            KernelLab.Ip(guest, "link set eth0 up");
            KernelLab.Ip(guest, $"addr add 10.0.0.{i}/24 dev eth0");
        }

        using NetworkNamespace ns = NetworkNamespace.Named(host);
        await Until.SeenAsync("the guest answers", async () => await AskAsync("port1", "10.0.0.1") ? null : "no answer");
        Assert.False(await AskAsync("port1", "10.0.0.2"));
        Assert.False(await AskAsync("gone", "10.0.0.1"));
        var wrong = new PortQuestion("port1", PhysicalAddress.Parse("525400000001"), IPAddress.Parse("10.0.0.77"));
        IPAddress? used = await wrong.FindUsedAsync(new HomeNamespace(ns), TimeProvider.System, default);
        Assert.Equal(IPAddress.Parse("10.0.0.1"), used);

        Task<bool> AskAsync(string port, string address) =>
            new PortQuestion(port, PhysicalAddress.Parse("525400000001"), IPAddress.Parse(address))
                .IsAnsweredAsync(new HomeNamespace(ns), TimeSpan.FromSeconds(0.5), TimeProvider.System, default);
    }

    [Fact]
    public async Task Another_computer_at_the_learnt_address_counts_neither_for_a_wait_nor_for_Ansible()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync("create network lan --type bridge --uplink none --gateway-ip 10.213.79.1 --wait");
        await bench.RunAsync($"create vm web --network lan --image {bench.Image} --firmware bios --cpus 1 --memory 160M --disk 16M");

        // Loopback stands for the other computer, because it answers every ping.
        await bench.RestartAsync(prepare: data =>
            new AttachmentTable(data.Database).Change(nics => nics.All.Single() with { Learnt = new(IPAddress.Loopback) }));
        await bench.IsAsync("web", "Running");

        Assert.Equal(7, (await bench.TryAsync("start vm web --wait --timeout 1s")).ExitCode);
        Assert.DoesNotContain("web", (await bench.RunAsync("inventory")).Stdout, StringComparison.Ordinal);
    }
}
