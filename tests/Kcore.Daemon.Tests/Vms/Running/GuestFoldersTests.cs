using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class GuestFoldersTests : IDisposable
{
    private static readonly SystemUser _common = new(64001, 64001), _hypervisor = new(64002, 64002), _neighbour = new(64003, 64003);

    private readonly string _root = Directory.CreateTempSubdirectory("kcore-folders-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public void A_hypervisor_gets_its_directory_and_loses_those_of_other_VMs()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");
        string[] folders = [Make("own", _neighbour), Make("same-id-before", _hypervisor), Make("older-version", _common), Make("running", _neighbour)];

        GuestFolders.Give("own", [Path.Combine(_root, "not-mounted"), _root], _hypervisor, _common);

        Assert.Equal([_hypervisor.GroupId, 0, 0, _neighbour.GroupId], folders.Select(f => SystemUser.OwnerOf(f).GroupId));
        Assert.Equal("770", Convert.ToString((int)File.GetUnixFileMode(folders[0]), 8));
        Assert.All(folders, f => Assert.Equal(_common.UserId, SystemUser.OwnerOf(f).UserId));
    }

    [Fact]
    public void Giving_files_away_keeps_the_hypervisor_in_its_directory_and_follows_no_link()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");
        const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        string folder = Make("own", _hypervisor), disk = Path.Combine(folder, "disk"), link = Path.Combine(folder, "link");
        string secret = Path.Combine(_root, "secret");
        foreach (string file in (string[])[disk, secret])
        {
            File.WriteAllText(file, "");
            File.SetUnixFileMode(file, Private);
        }

        File.CreateSymbolicLink(link, secret);

        Array.ForEach([folder, disk, link], _common.Give);

        Assert.Equal(_common with { GroupId = _hypervisor.GroupId }, SystemUser.OwnerOf(folder));
        Assert.Equal((_common, Private | UnixFileMode.GroupRead | UnixFileMode.GroupWrite), (SystemUser.OwnerOf(disk), File.GetUnixFileMode(disk)));
        Assert.Equal((SystemUser.Root, Private), (SystemUser.OwnerOf(secret), File.GetUnixFileMode(secret)));
    }

    private string Make(string vm, SystemUser admitted)
    {
        string folder = Directory.CreateDirectory(VmDirectories.InStorage(_root, vm)).FullName;
        _common.Give(folder);
        admitted.Admit(folder);
        return folder;
    }
}
