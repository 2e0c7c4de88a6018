using System.Diagnostics;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Vms.Drivers;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Seed;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Monitors;

/// <summary>A real QEMU with the command line of the product, a small disk and no network.</summary>
internal sealed class QemuGuest : IAsyncDisposable
{
    public const long DiskBytes = 64 << 20;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    private readonly Process _process;
    private readonly Task<string> _errors;

    private QemuGuest(VmLaunch launch, Process process) => (Launch, _process, _errors) = (launch, process, process.StandardError.ReadToEndAsync());

    public VmLaunch Launch { get; }

    public RunningProcess Hypervisor => RunningProcess.Find(_process.Id, _ => true)!;

    /// <param name="directory">The directory for the disk, the seed and the sockets.</param>
    /// <param name="further">Further arguments of QEMU.</param>
    public static async Task<QemuGuest> StartAsync(string directory, byte[] bootSector, Func<VmLaunch, VmLaunch>? change = null, params string[] further)
    {
        HostCapabilities host = await new CapabilityProbe(new VmOptions(), TimeProvider.System).ReadAsync(CancellationToken.None);
        Assert.SkipWhen(host.Qemu is null, "needs QEMU (./dev setup installs it)");
        Assert.SkipWhen(host.Architecture != System.Runtime.InteropServices.Architecture.X64, "the guests of this test are built for amd64");
        string disk = Path.Combine(directory, "disk,0.raw");
        using (FileStream file = File.Create(disk))
        {
            file.Write(bootSector);
            file.SetLength(DiskBytes);
        }

        string seed = Path.Combine(directory, "seed.iso");
        SeedImage.Write(seed, SeedText.For("web-01", "test", [], [], null));
        VmLaunch launch = Launches.Web with
        {
            Hypervisor = HypervisorKind.QemuTcg,
            Cpus = 1,
            MemoryBytes = 64 << 20,
            Firmware = null,
            FirmwareVariables = null,
            Disk = disk,
            Seed = seed,
            ConsoleLog = Path.Combine(directory, "console.log"),
            Sockets = directory,
            Nics = [],
            HasDirectIo = Netlink.Virtualization.DirectIo.IsSupported(disk),
        };
        launch = change?.Invoke(launch) ?? launch;
        VmCommand command = QemuCommand.For(launch, host);
        return new QemuGuest(launch, Command.Start(command.Program, [.. command.Arguments, .. further]));
    }

    public async Task<IVmMonitor> ConnectAsync(string socket = VmSockets.Control)
    {
        IVmMonitor? monitor = null;
        await Until.SeenAsync(Timeout, $"QEMU listens on {socket}", async () =>
        {
            try
            {
                monitor = await VmMonitors.ConnectAsync(Launch.Hypervisor, Path.Combine(Launch.Sockets, socket), TimeProvider.System, CancellationToken.None);
                return null;
            }
            catch (IOException e)
            {
                return _process.HasExited ? await _errors : e.Message;
            }
        });
        return monitor!;
    }

    public static Task<TimeSpan> ReportsAsync(IVmMonitor monitor, GuestState state) => Until.SeenAsync(
        Timeout, $"the guest is {state}", async () => await monitor.ReportAsync(CancellationToken.None) is var report && report.State == state ? null : report.ToString());

    public void End() => Hypervisor.End();

    public async Task<int> ExitCodeAsync()
    {
        await _process.WaitForExitAsync().WaitAsync(Timeout);
        return _process.ExitCode;
    }

    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }
}
