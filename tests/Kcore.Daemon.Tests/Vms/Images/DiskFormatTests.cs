using System.Buffers.Binary;
using System.Formats.Tar;
using System.Text;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Images;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.Images;

/// <summary>The format of an image follows from its content alone, whatever else a file contains.</summary>
public sealed class DiskFormatTests
{
    private static readonly (string Name, byte[] Ends)[] Samples =
    [
        ("qcow2", Head([.. "QFI"u8, 0xFB, 0, 0, 0, 3])),
        ("vmdk", Vmdk()),
        ("vdi", Vdi()),
        ("vhdx", Head("vhdxfile"u8)),
        ("vhd", Vhd(3)),
        ("vhd", [.. new byte[1024], .. Vhd(2)[..512]]),
        ("gzip", Head([0x1F, 0x8B])),
        ("xz", Head([0xFD, .. "7zXZ"u8, 0])),
        ("zstd", Head([0x28, 0xB5, 0x2F, 0xFD])),
        ("tar", Tar(TarEntryFormat.Gnu, [("a", [1])])),
        ("raw", new byte[1024]),
        ("raw", [1]),
    ];

    [Fact]
    public void Each_format_is_detected() =>
        Assert.All(Samples, sample => Assert.Equal(sample.Name, DiskFormats.NameOf(DiskFormats.Detect(sample.Ends, "x"))));

    [Theory]
    [InlineData("<!DOCTYPE html>\n<HTML><title>404 Not Found</title>", "a web page (HTML)")]
    [InlineData("<?xml version='1.0'?><Envelope/>", "the description of a VM (OVF)")]
    [InlineData(".encoding = \"UTF-8\"\r\nvirtualHW.version = \"19\"\r\n", "the description of a VM of VMware")]
    [InlineData("<domain type='kvm'>\n", "the description of a VM of libvirt")]
    [InlineData("version https://git-lfs.github.com/spec/v1\n", "a pointer of Git LFS")]
    [InlineData("{\"error\":\"not found\"}", "a text file")]
    [InlineData("kind: VM\nmetadata: {name: büro}\n", "a text file")]
    public void A_text_is_no_disk_unless_the_user_names_the_format(string text, string kind)
    {
        foreach (Encoding encoding in (Encoding[])[new UTF8Encoding(), Encoding.UTF8, Encoding.Unicode])
        {
            byte[] file = [.. encoding.Preamble, .. encoding.GetBytes(text)];
            Assert.Equal($"image x is {kind}, not a disk", Assert.Throws<RefusedException>(() => Detect(file, format: null)).Problem.Message);
            Assert.Equal(DiskFormat.Raw, Detect(file, "raw"));
            Assert.Equal(DiskFormat.Raw, Detect([.. file, .. new byte[512]], format: null));
        }

        static DiskFormat Detect(byte[] file, string? format) => ImageQuery.Check(new ImageRequest("x", null, format, null)).Detect(file, "x", "");
    }

    [Fact]
    public void Random_sectors_are_never_taken_for_a_text()
    {
        var random = new Random(1);
        byte[] sector = new byte[512];
        for (int round = 0; round < 20_000; round++)
        {
            random.NextBytes(sector);
            Assert.Null(Record.Exception(() => DiskFormats.CheckNotText(sector, "x")));
        }
    }

    [Fact]
    public void A_disk_that_needs_other_files_is_refused()
    {
        byte[] list = Vmdk(), part = Vmdk(), snapshot = Vmdk(), clone = Vdi();
        list[12] = 0;
        part[28] = 0;
        "parentFileNameHint=\"/etc/passwd\""u8.CopyTo(snapshot.AsSpan(5000));
        clone[0x1A8] = 1;

        Assert.All([list, part, snapshot, clone, Vhd(4)], ends => Assert.Contains(
            "only images that are complete by themselves", Assert.Throws<RefusedException>(() => DiskFormats.Detect(ends, "x")).Message, StringComparison.Ordinal));
    }

    [Fact]
    public void Any_file_is_either_refused_or_has_the_format_of_its_magic_number()
    {
        for (int seed = 0; seed < 20_000; seed++)
        {
            var random = new Random(seed);
            (string name, byte[] sample) = Samples[random.Next(Samples.Length)];
            byte[] ends = sample[..random.Next(1, sample.Length + 1)];
            for (int changes = random.Next(8); changes > 0; changes--)
            {
                ends[random.Next(ends.Length)] = (byte)random.Next(256);
            }

            try
            {
                string found = DiskFormats.NameOf(DiskFormats.Detect(ends, "x"));
                Assert.True(found == name || found == "raw", $"seed {seed}: {name} is detected as {found}");
            }
            catch (RefusedException e)
            {
                Assert.True(name != "raw", $"seed {seed}: {e.Message}");
            }
        }
    }

    [Theory]
    [InlineData(TarEntryFormat.Ustar, 60)]
    [InlineData(TarEntryFormat.Pax, 300)]
    [InlineData(TarEntryFormat.Gnu, 300)]
    public void An_archive_is_read_completely_or_refused(TarEntryFormat format, int nameMax)
    {
        for (int seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            (string Name, byte[] Content)[] files = new (string, byte[])[random.Next(1, 5)];
            for (int i = 0; i < files.Length; i++)
            {
                files[i] = (new string('n', random.Next(1, nameMax)) + i, new byte[random.Next(3) * random.Next(2000)]);
                random.NextBytes(files[i].Content);
            }

            byte[] archive = Tar(format, files);
            string[] expected = [.. files.Select(f => $"{f.Name}: {Convert.ToHexString(f.Content)}")];
            Assert.Equal(expected, Read(archive));
            try
            {
                // Without its end, an archive may look like one with fewer files.
                string[] found = Read(archive[..random.Next(archive.Length)]);
                Assert.Equal(expected[..found.Length], found);
            }
            catch (InvalidDataException)
            {
            }
        }
    }

    [Fact]
    public void The_map_of_a_disk_tells_where_its_last_part_ends_in_the_file()
    {
        const string Text =
            """
            [{ "start": 0, "length": 100, "depth": 0, "present": true, "zero": false, "data": true, "offset": 50},
            { "start": 100, "length": 900, "depth": 0, "present": false, "zero": true, "data": false},
            { "start": 1000, "length": 200, "depth": 0, "present": true, "zero": false, "data": true}]

            """;
        var map = new DiskMap();

        Assert.Equal(Text.Length, map.Add(Encoding.ASCII.GetBytes(Text)));
        Assert.Equal((300, 150), (map.DataBytes, map.End));
    }

    [Theory]
    [InlineData("appliance/disk1.VMDK", true)]
    [InlineData("./disk.raw", true)]
    [InlineData("disk.vmdk.gz", true)]
    [InlineData("._disk.raw", false)]
    [InlineData("appliance.ovf", false)]
    [InlineData("disk.raw/README", false)]
    public void The_disk_of_an_archive_is_found_by_its_name(string name, bool isDisk) => Assert.Equal(isDisk, Unpacker.IsDisk(name));

    private static string[] Read(byte[] archive) =>
        [.. TarArchive.Read(new MemoryStream(archive)).Select(f => $"{f.Name}: {string.Concat(f.Parts.Select(p => Convert.ToHexString(archive.AsSpan((int)p.Source, (int)p.Length))))}")];

    private static byte[] Tar(TarEntryFormat format, (string Name, byte[] Content)[] files)
    {
        using var archive = new MemoryStream();
        using (var writer = new TarWriter(archive, format, leaveOpen: true))
        {
            foreach ((string name, byte[] content) in files)
            {
                TarEntry entry = format switch
                {
                    TarEntryFormat.Pax => new PaxTarEntry(TarEntryType.RegularFile, name),
                    TarEntryFormat.Gnu => new GnuTarEntry(TarEntryType.RegularFile, name),
                    _ => new UstarTarEntry(TarEntryType.RegularFile, name),
                };
                entry.DataStream = new MemoryStream(content);
                writer.WriteEntry(entry);
            }
        }

        return archive.ToArray();
    }

    private static byte[] Head(ReadOnlySpan<byte> begin) => [.. begin, .. new byte[DiskFormats.HeadBytes + DiskFormats.TailBytes - begin.Length]];

    private static byte[] Vmdk()
    {
        byte[] head = Head("KDMV\x01"u8);
        (head[12], head[28]) = (1, 1);
        return head;
    }

    private static byte[] Vdi()
    {
        byte[] head = Head("<<< Oracle VM VirtualBox Disk Image >>>\n"u8);
        BinaryPrimitives.WriteUInt32LittleEndian(head.AsSpan(0x40), 0xBEDA107F);
        return head;
    }

    private static byte[] Vhd(byte type)
    {
        byte[] head = Head("conectix"u8);
        head[63] = type;
        return head;
    }
}
