using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class SocketDirectoryTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-sockets-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task Without_systemd_the_user_of_the_hypervisor_can_create_its_sockets()
    {
        SystemUser? user = SystemUser.Find("nobody");
        Assert.SkipWhen(user is null, "changing the user needs root");
        File.SetUnixFileMode(_directory, File.GetUnixFileMode(_directory) | UnixFileMode.OtherExecute);
        var files = new VmFiles(Path.Combine(_directory, "data"), Path.Combine(_directory, "run", "web-01"));

        VmRunner.MakeSocketDirectory(files, user);

        string[] command = user!.Run("--clear-groups", "touch", files.Control);
        await Command.OutputAsync(command[0], command[1..]);
        Assert.True(File.Exists(files.Control));
    }
}
