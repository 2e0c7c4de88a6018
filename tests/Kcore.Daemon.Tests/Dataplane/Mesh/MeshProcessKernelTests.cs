using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Netlink.Namespaces;
using Kcore.TestKit;
using Kcore.Transfers.Programs;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Tests.Dataplane.Mesh;

/// <summary>The process that creates the mesh device if the kernel has no WireGuard, in a network namespace of the test.</summary>
public sealed class MeshProcessKernelTests
{
    [Fact]
    public async Task A_killed_process_is_replaced_by_one_other_however_long_its_device_takes_to_go()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/wireguard-go"), "needs the program wireguard-go (./dev setup installs it)");
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        string ns = home.Run(RunningProcess.CurrentNamespace);
        MeshKeys keys = new(new MeshKeyFile(Path.Combine(lab.Folder, "wireguard.key"), new NodeId(1)), NullLogger.Instance);
        keys.Ensure();
        DataplaneIntent intent = Intents.With(LabNode.Overlay() with { Encrypted = true }) with { Mesh = new MeshIntent(IPAddress.Parse("100.127.192.1"), 1440, []) };
        CountingSupervisor supervisor = new(new ChildSupervisor(home, TimeProvider.System));
        Published<MeshStatus> status = new(MeshStatus.None);
        MeshLoop mesh = LoopOf(keys, supervisor, intent, status, home, node);
        using CancellationTokenSource stop = new();
        Task loop = mesh.RunAsync(stop.Token);
        try
        {
            await status.WhenAsync(s => s.IsUp, stop.Token).WaitAsync(Until.Timeout);
            Assert.SkipWhen(TunnelProcess.FindAll(ns).Count == 0, "this kernel has WireGuard of its own");
            TunnelProcess first = TunnelProcess.FindAll(ns)[0];

            // Under load, the threads of a killed process end at different times. The device exists until the last thread has ended.
            using (SafeFileHandle device = DeviceOf(first))
            {
                first.EndAtOnce();
                await Task.Delay(TimeSpan.FromMilliseconds(800));
            }

            await KernelLab.UntilAsync(() => node.Repairs.Any(r => r.Object == "link kwg0 made anew"), "the device is made anew");
            Assert.NotEqual(first, Assert.Single(TunnelProcess.FindAll(ns)));
            Assert.Equal(2, supervisor.Starts);
        }
        finally
        {
            await stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => loop);
            foreach (TunnelProcess left in TunnelProcess.FindAll(ns))
            {
                left.EndAtOnce();
            }
        }
    }

    [Fact]
    public async Task Another_WireGuard_that_restarts_gets_its_port_back_also_when_the_daemon_starts_first()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/wireguard-go"), "needs the program wireguard-go (./dev setup installs it)");
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        string ns = home.Run(RunningProcess.CurrentNamespace);
        DataplaneIntent intent = Intents.With(LabNode.Overlay() with { Encrypted = true }) with { Mesh = new MeshIntent(IPAddress.Parse("100.127.192.1"), 1440, []) };
        Published<MeshStatus> status = new(MeshStatus.None);
        try
        {
            using (Socket other = Occupy(home))
            {
                await RunAsync(s => s.Failure?.Contains("is in use by", StringComparison.Ordinal) == true, TimeSpan.Zero);
                ForkLock.Hold(other.Dispose);
            }

            // This is long enough for several iterations of the loop, which runs four times a second.
            status = new Published<MeshStatus>(MeshStatus.None);
            await RunAsync(s => s.Failure?.Contains("may be restarting", StringComparison.Ordinal) == true, TimeSpan.FromSeconds(1));
            using Socket again = Occupy(home);
        }
        finally
        {
            foreach (TunnelProcess left in TunnelProcess.FindAll(ns))
            {
                left.EndAtOnce();
            }
        }

        async Task RunAsync(Func<MeshStatus, bool> expected, TimeSpan longer)
        {
            MeshKeys keys = new(new MeshKeyFile(Path.Combine(lab.Folder, "wireguard.key"), new NodeId(1)), NullLogger.Instance);
            keys.Ensure();
            MeshLoop mesh = LoopOf(keys, new ChildSupervisor(home, TimeProvider.System), intent, status, home, node);
            using CancellationTokenSource stop = new();
            Task loop = mesh.RunAsync(stop.Token);
            try
            {
                await status.WhenAsync(expected, stop.Token).WaitAsync(Until.Timeout);
                await Task.Delay(longer);
                Assert.False(status.Current.IsUp);
            }
            finally
            {
                await stop.CancelAsync();
                await Assert.ThrowsAnyAsync<OperationCanceledException>(() => loop);
            }
        }
    }

    /// <summary>Binds the port like another WireGuard, and fails if the port is in use.</summary>
    private static Socket Occupy(HomeNamespace home) => home.Run(() =>
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(IPAddress.Any, MeshIntent.Port));
        return socket;
    });

    /// <summary>Duplicates the device handle of a process, as if one of its threads were still running.</summary>
    private static SafeFileHandle DeviceOf(TunnelProcess process)
    {
        string file = Directory.EnumerateFiles($"/proc/{process.Pid}/fd").First(f => new FileInfo(f).LinkTarget == "/dev/net/tun");
        using SafeFileHandle handle = new(OpenProcess(process.Pid, 0), ownsHandle: true);
        SafeFileHandle device = new(TakeDescriptor((int)handle.DangerousGetHandle(), int.Parse(Path.GetFileName(file), System.Globalization.CultureInfo.InvariantCulture), 0), ownsHandle: true);
        Assert.False(device.IsInvalid);
        return device;
    }

    [DllImport("libc", EntryPoint = "pidfd_open", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int OpenProcess(int pid, uint flags);

    [DllImport("libc", EntryPoint = "pidfd_getfd", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int TakeDescriptor(int process, int descriptor, uint flags);

    private static MeshLoop LoopOf(
        MeshKeys keys, IProgramSupervisor supervisor, DataplaneIntent intent, Published<MeshStatus> status, HomeNamespace home,
        LabNode node) => new(
        new LocalNode(new NodeId(1), "node-a", VxlanDisabled: false, "0.0.0"), keys, supervisor, new(new IntendedState(intent)),
        new(new WantedRoutes(IsKnown: true, Routes: null)), new(Underlay.None), status, home, node, TimeProvider.System,
        NullLogger.Instance);

    private sealed class CountingSupervisor(IProgramSupervisor inner) : IProgramSupervisor
    {
        public int Starts { get; private set; }

        public bool Restarts => inner.Restarts;

        public Task<string?> InstallAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token) => inner.InstallAsync(programs, token);

        public Task<string?> StartAsync(ProgramDescription program, CancellationToken token)
        {
            Starts++;
            return inner.StartAsync(program, token);
        }

        public Task<string?> StopAsync(ProgramDescription program, TimeSpan limit, CancellationToken token) => inner.StopAsync(program, limit, token);

        public Task<string?> RemoveAsync(IReadOnlyCollection<ProgramDescription> programs, TimeSpan limit, CancellationToken token) =>
            inner.RemoveAsync(programs, limit, token);

        public Task<ImmutableDictionary<string, ProgramState>> ReadAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token) =>
            inner.ReadAsync(programs, token);
    }
}
