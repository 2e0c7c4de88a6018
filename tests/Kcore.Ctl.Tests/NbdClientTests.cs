using System.Net.Sockets;
using System.Security.Cryptography;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>Copies disks between two servers of QEMU.</summary>
public sealed class NbdClientTests : IDisposable
{
    private const int Size = (32 << 20) + 512;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-nbd-");

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_copy_with_many_requests_in_flight_equals_the_disk(int seed)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-nbd"), "needs qemu-nbd (./dev setup installs it)");
        string from = Disk("from", new Random(seed)), to = Path.Combine(_directory.FullName, "to");
        File.WriteAllBytes(to, new byte[Size]);
        Copy(from, to);
        Assert.Equal(SHA256.HashData(File.ReadAllBytes(from)), SHA256.HashData(File.ReadAllBytes(to)));
    }

    [Theory]
    [InlineData("HTTP/1.1 400 Bad Request\r\n\r\n")]
    [InlineData("NBDMAGICIHAVEOPT\0\u0003XXXXXXXXXXXXXXXXXXXXXXXX")]
    public void Another_server_is_refused(string answer)
    {
        using var stream = new Answer(System.Text.Encoding.Latin1.GetBytes(answer));
        Assert.Throws<InvalidDataException>(() => new NbdClient(stream, "disk"));
    }

    [Theory]
    [InlineData("/mnt/backup/vms", null)]
    [InlineData("/mnt/my disk", null)]
    [InlineData("/srv", null)]
    [InlineData("/mnt/my disk/vms", false)]
    [InlineData("/mnt/my disk/nas/vms", true)]
    [InlineData("/mnt/backups", true)]
    [InlineData("/srv/nas", true)]
    public void A_directory_that_may_lack_its_share_is_refused_or_named(string path, bool? isRefused)
    {
        string[] mounts =
        [
            "1 0 8:1 / / rw - ext4 /dev/sda1 rw", "2 1 0:5 / /mnt/backup rw shared:1 - nfs4 nas:/x rw", @"3 1 8:2 / /mnt/my\040disk rw - ext4 /dev/sdb1 rw",
            "4 1 8:3 / /srv rw - xfs /dev/sda2 rw",
        ];
        string[] planned = ["#nas:/y /mnt/backup/vms nfs", "", "nas:/x\t/mnt/backup/ nfs", @"nas:/z  /mnt/my\040disk/nas nfs", "/dev/sda3 none swap"];
        Assert.Equal(isRefused, BackupMount.Doubt(path, mounts, planned)?.IsStrong);
    }

    [Fact]
    public void A_share_is_found_behind_a_linked_parent_directory()
    {
        string share = _directory.CreateSubdirectory("mnt/share/vms").FullName;
        Directory.CreateSymbolicLink(Path.Combine(_directory.FullName, "link"), "mnt/share");
        Assert.Equal(share, BackupMount.RealPath(Path.Combine(_directory.FullName, "link/vms/")));
    }

    [Fact]
    public void Each_backup_is_later_than_the_one_before_also_if_the_clock_was_set_back()
    {
        DateTimeOffset now = new(2026, 12, 22, 1, 0, 0, TimeSpan.Zero);
        string[] names = [.. new[] { 0, 0, -3600, 10 }.Select(seconds =>
        {
            string path = BackupFolder.New(_directory.FullName, "web-01", now.AddSeconds(seconds));
            File.WriteAllText(path + ".qcow2", "");
            return Path.GetFileName(path);
        })];
        Assert.Equal(["20261222T010000Z", "20261222T010001Z", "20261222T010002Z", "20261222T010010Z"], names);
    }

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>Writes a disk with data, zeros and holes.</summary>
    private string Disk(string name, Random random)
    {
        string path = Path.Combine(_directory.FullName, name);
        using FileStream file = File.Create(path);
        file.SetLength(Size);
        for (int i = 0; i < 90; i++)
        {
            byte[] data = new byte[random.Next(1, 400_000)];
            if (i % 3 != 0)
            {
                random.NextBytes(data);
            }

            file.Position = random.Next(0, Size - data.Length);
            file.Write(data);
        }

        return path;
    }

    private void Copy(string from, string to)
    {
        using NetworkStream source = Serve(from), target = Serve(to);
        var disk = new NbdClient(source, "disk");
        DiskPieces.WriteTo(new NbdClient(target, "disk"), disk.ReadBlocks(disk.DataBlocks(0, disk.Size)));
    }

    private NetworkStream Serve(string disk)
    {
        string place = $"{disk}.{Guid.NewGuid():n}";
        Command.Output("qemu-nbd", ["--fork", "--format=raw", "--export-name=disk", $"--socket={place}", disk]);
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Connect(new UnixDomainSocketEndPoint(place));
        return new NetworkStream(socket, ownsSocket: true);
    }

    /// <summary>A connection whose other side has sent everything already.</summary>
    private sealed class Answer(byte[] bytes) : MemoryStream(bytes, writable: false)
    {
        public override bool CanWrite => true;

        public override void Write(byte[] buffer, int offset, int count)
        {
        }

        public override void Write(ReadOnlySpan<byte> buffer)
        {
        }
    }
}
