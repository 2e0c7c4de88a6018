using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using ProgramStates = System.Collections.Immutable.ImmutableDictionary<string, Kcore.Daemon.Programs.ProgramState>;

namespace Kcore.Daemon.Tests.Vms.Running;

/// <summary>A host without systemd, whose programs are never started.</summary>
public sealed class VmRunnerTests : IProgramSupervisor, IDisposable
{
    private static readonly Task<string?> Done = Task.FromResult<string?>(null);

    private readonly string _folder = Directory.CreateTempSubdirectory("kcore-runner-").FullName;

    bool IProgramSupervisor.Restarts => false;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Cloud_Hypervisor_finds_no_socket_of_a_killed_predecessor()
    {
        var directories = new VmDirectories(Path.Combine(_folder, "data"), Path.Combine(_folder, "run"));
        VmRecord vm = VmSample.Record with { Hypervisor = HypervisorKind.CloudHypervisor };
        VmFiles files = directories.Of(vm);
        Directory.CreateDirectory(files.Sockets);
        await File.WriteAllTextAsync(files.Console, "");
        var runner = new VmRunner(this, new VmUnits("/usr/sbin/kcored", directories), TimeProvider.System);

        await runner.StartAsync(vm, files, new VmStart(vm.Name, vm.Hypervisor, 1, [], [], files.Sockets, "cloud-hypervisor", []), default);

        Assert.Empty(Directory.GetFileSystemEntries(files.Sockets));
    }

    Task<string?> IProgramSupervisor.InstallAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token) => Done;

    Task<string?> IProgramSupervisor.StartAsync(ProgramDescription program, CancellationToken token) => Done;

    Task<string?> IProgramSupervisor.StopAsync(ProgramDescription program, TimeSpan limit, CancellationToken token) => Done;

    Task<string?> IProgramSupervisor.RemoveAsync(IReadOnlyCollection<ProgramDescription> programs, TimeSpan limit, CancellationToken token) => Done;

    Task<ProgramStates> IProgramSupervisor.ReadAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token) =>
        Task.FromResult(ProgramStates.Empty);
}
