using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dhcp;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Netlink.Namespaces;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using DnsResolver = Kcore.Daemon.Dhcp.DnsResolver;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Dhcp;

/// <summary>Runs the loop with the real dnsmasq, and asks for names as a guest.</summary>
public sealed class DhcpLoopKernelTests
{
    private static readonly RemoteNicIntent Db = Intents.Remote("db", 9, 2);
    private static readonly RemoteNicIntent Mail = Intents.Remote("mail", 10, 2);

    [Fact]
    public async Task Names_come_change_and_go_while_dnsmasq_reads_no_other_name_again()
    {
        await using Node node = new();
        node.Start(Mail);
        await node.FindsAsync("mail", Mail.Address);
        ServerProcess resolver = node.Resolver;

        node.Publish(Mail, Db with { Aliases = "sql" });
        foreach (string name in (string[])["db", "db.kcore.internal", "db.prod.kcore.internal", "sql"])
        {
            await node.FindsAsync(name, Db.Address);
        }

        node.Publish(Mail, Db with { Address = Intents.Guest(11) });
        await node.FindsAsync("sql", null);
        await node.FindsAsync("db", Intents.Guest(11));
        node.Publish(Mail);
        await node.FindsAsync("db", null);
        await node.FindsAsync("db.kcore.internal", null);
        await node.FindsAsync("mail", Mail.Address);

        string file = node.FileWith("mail");
        Assert.Single(File.ReadLines(node.Files.LogOf(DnsResolver.Name)), line => line.Contains($"read {file}", StringComparison.Ordinal));
        Assert.Equal(resolver, node.Resolver);
        Assert.Empty(node.Repairs);
    }

    [Fact]
    public async Task The_next_daemon_keeps_the_resolver_and_corrects_what_changed_or_was_half_written()
    {
        await using Node node = new();
        node.Start(Mail);
        await node.FindsAsync("mail", Mail.Address);
        ServerProcess resolver = node.Resolver;
        await node.StopAsync();
        await File.WriteAllTextAsync(Path.Combine(node.Names, ".new"), "10.88.0.99 half");

        node.Start(Db);
        await node.FindsAsync("db", Db.Address);
        await node.FindsAsync("mail", null);
        await node.FindsAsync("half", null);
        Assert.Equal(resolver, node.Resolver);
    }

    [Fact]
    public async Task A_resolver_of_version_0_3_0_with_one_file_of_names_is_replaced()
    {
        await using Node node = new();
        string hosts = node.Files.HostsOf(DnsResolver.Name), configuration = node.Files.ConfigurationOf(DnsResolver.Name, "0ld");
        node.Files.Write(hosts, $"{Mail.Address} mail\n");
        node.Files.Write(
            configuration,
            $"user=root\ninterface=kbr-prod\nexcept-interface=lo\nbind-dynamic\nno-hosts\nno-resolv\naddn-hosts={hosts}\npid-file=\n",
            $"log-facility={node.Files.LogOf(DnsResolver.Name)}\n");
        Assert.Null(await node.Supervisor.StartAsync(new DnsResolver([], [], "").Describe(configuration), CancellationToken.None));
        await node.FindsAsync("mail", Mail.Address);

        node.Start(Db);
        await node.FindsAsync("db", Db.Address);
        await node.FindsAsync("mail", null);
        Assert.False(File.Exists(hosts));
    }

    [Fact]
    public async Task Names_return_after_a_file_or_the_directory_was_deleted()
    {
        await using Node node = new();
        node.Start(Mail);
        await node.FindsAsync("mail", Mail.Address);

        File.Delete(node.FileWith("mail"));
        await KernelLab.UntilAsync(() => !node.Repairs.IsEmpty, "the repair is reported");
        await node.FindsAsync("mail", Mail.Address);

        Directory.Delete(node.Files.Directory, recursive: true);
        node.Publish(Mail, Db);
        await node.FindsAsync("db", Db.Address);
        await node.FindsAsync("mail", Mail.Address);
        node.Publish(Mail);
        await node.FindsAsync("db", null);
    }

    [Fact]
    public async Task A_stopped_resolver_is_reported_and_replaced()
    {
        await using Node node = new();
        node.Start(Mail);
        await node.FindsAsync("mail", Mail.Address);

        node.Resolver.Freeze();
        await KernelLab.UntilAsync(() => !node.Services.Current.Dns.IsEmpty, "the failure is reported");
        node.Publish(Db);
        await node.FindsAsync("db", Db.Address);
        await node.FindsAsync("mail", null);
    }

    [Fact]
    public void Only_a_change_on_this_node_concerns_the_servers()
    {
        OverlayIntent prod = Intents.Prod;
        DhcpLoop.Inputs before = new(Intents.With(prod), ReconcileStatus.None, new RunningProcess(0, 0));
        bool IsSame(OverlayIntent now) => (before with { Intent = before.Intent with { Overlays = [now] } }).HasSameServers(before);

        Assert.True(IsSame(prod with { RemoteNics = prod.RemoteNics.With(Db), Peers = [] }));
        Assert.False(IsSame(prod with { LocalNics = [] }));
        Assert.False(IsSame(prod with { Dhcp = !prod.Dhcp }));
    }

    /// <summary>A host with the bridge of one overlay, and a guest on it.</summary>
    private sealed class Node : IAsyncDisposable, IDataplaneObserver
    {
        private readonly KernelLab _lab = new();
        private readonly Published<IntendedState> _intended = new(new IntendedState(null));
        private readonly OverlayIntent _prod = Intents.Prod;
        private readonly HomeNamespace _home;
        private readonly string _guest;
        private CancellationTokenSource? _stop;
        private Task _loop = Task.CompletedTask;

        public Node()
        {
            string host = _lab.AddNamespace("host");
            _guest = _lab.AddNamespace("guest");
            KernelLab.Ip(host, $"link add {_prod.Bridge} up type veth peer name eth0 netns {_guest}");
            KernelLab.Ip(host, $"address add {_prod.Gateway}/24 dev {_prod.Bridge}");
            KernelLab.Ip(_guest, "address add 10.88.0.200/24 dev eth0");
            KernelLab.Ip(_guest, "link set eth0 up");
            _home = new HomeNamespace(NetworkNamespace.Named(host));
            Supervisor = new ChildSupervisor(_home, TimeProvider.System);
            Files = new DnsmasqFiles(Path.Combine(_lab.Folder, "dns"));
        }

        public DnsmasqFiles Files { get; }

        public ChildSupervisor Supervisor { get; }

        public Published<ServiceStatus> Services { get; } = new(ServiceStatus.None);

        public ConcurrentQueue<DriftRepair> Repairs { get; } = new();

        public string Names => Files.NamesOf(DnsResolver.Name);

        public ServerProcess Resolver => Assert.Single(ServerProcess.FindAll(Files.Directory));

        public string FileWith(string name) =>
            Directory.GetFiles(Names).Single(path => File.ReadAllText(path).Contains($" {name}\n", StringComparison.Ordinal));

        public void Publish(params ReadOnlySpan<RemoteNicIntent> nics) =>
            _intended.Replace(new IntendedState(Intents.With(_prod with { RemoteNics = RemoteNicTable.Of(nics) })));

        public void Start(params ReadOnlySpan<RemoteNicIntent> nics)
        {
            Publish(nics);
            ReconcileStatus status = new(default, default, ImmutableSortedDictionary<string, NetworkHealth>.Empty, null, 0, null, []);
            DhcpLoop loop = new(
                new DnsmasqFiles(Path.Combine(_lab.Folder, "dhcp")),
                Files,
                new NamespaceResolvers(Path.Combine(_lab.Folder, "netns")),
                Supervisor,
                _intended,
                new Published<ReconcileStatus>(status),
                Services,
                _home,
                this,
                TimeProvider.System,
                NullLogger.Instance);
            _stop = new CancellationTokenSource();
            _loop = loop.RunAsync(_stop.Token);
        }

        public async Task StopAsync()
        {
            await (_stop?.CancelAsync() ?? Task.CompletedTask);
            await _loop.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            _stop?.Dispose();
            _stop = null;
        }

        public async Task FindsAsync(string name, IPAddress? address) => await Until.SeenAsync($"{name} is '{address}'", async () =>
        {
            string? answer = await DnsMessage.AskAsync(_guest, _prod.Gateway.ToString(), name, ProtocolType.Udp, TimeSpan.FromSeconds(2));
            return answer == address?.ToString() ? null : $"it is '{answer}'";
        });

        public void DriftRepaired(DriftRepair repair) => Repairs.Enqueue(repair);

        public void Reconciled(ReconcileStatus status) => Assert.Fail("the loop makes no pass");

        public async ValueTask DisposeAsync()
        {
            await StopAsync();
            foreach (ServerProcess process in ServerProcess.FindAll(Files.Directory))
            {
                process.EndAtOnce();
            }

            await _lab.DisposeAsync();
        }
    }
}
