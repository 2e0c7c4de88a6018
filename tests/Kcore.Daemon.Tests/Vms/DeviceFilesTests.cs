using Kcore.Daemon.Vms;

namespace Kcore.Daemon.Tests.Vms;

public sealed class DeviceFilesTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("kcore-sysfs-");

    [Fact]
    public void A_network_on_a_bridge_of_the_host_is_ready_with_its_first_attached_NIC()
    {
        var devices = new DeviceFiles(_root.FullName);
        Add("br0", "bridge", "");
        Add("kbr-private", "bridge", "kcore:1 net=private uid=1");
        Add("tap-1", "brport", "kcore:1 net=lan2 nic=db attachment=1");
        Add("tap-2", "queues", "kcore:1 net=lan nic=web attachment=2");
        Assert.Equal((true, false), (devices.HasNetwork("private"), devices.HasNetwork("lan")));

        Add("tap-2", "brport", "kcore:1 net=lan nic=web attachment=2");
        Assert.True(devices.HasNetwork("lan"));
    }

    public void Dispose() => _root.Delete(recursive: true);

    private void Add(string device, string folder, string alias)
    {
        DirectoryInfo directory = _root.CreateSubdirectory(device);
        directory.CreateSubdirectory(folder);
        File.WriteAllText(Path.Combine(directory.FullName, "flags"), "0x1003\n");
        File.WriteAllText(Path.Combine(directory.FullName, "ifalias"), alias + "\n");
    }
}
