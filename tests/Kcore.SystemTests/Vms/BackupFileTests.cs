using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.SystemTests.Ui;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Microsoft.Win32.SafeHandles;

namespace Kcore.SystemTests.Vms;

/// <summary>Single files from a backup with ext4, XFS on LVM and NTFS. Each start of libguestfs takes half a minute without KVM.</summary>
public sealed class BackupFileTests(ITestOutputHelper output)
{
    private const string Odd = "<img src=x> \"$(id)\"\n|x";

    /// <summary>A name in Latin-1, as kctl and guestfish both write it.</summary>
    private const string Latin1 = @"M\xfcller.doc";

    private static readonly TimeSpan Slow = TimeSpan.FromMinutes(10);

    [Trait("Category", "slow")]
    [Fact]
    public Task Files_return_by_kctl_and_in_a_browser_and_no_prune_disturbs_them() => ProtectedCluster.RunAsync(output, async cluster =>
    {
        Assert.SkipUnless(File.Exists("/usr/bin/guestfish"), "needs libguestfs (./dev setup slow installs it)");
        Chromium.Require();
        (LanNode node, LanNode other, string root) = (cluster.A, cluster.B, cluster.Lan.Directory);
        string share = Directory.CreateDirectory($"{root}/share").FullName, fetched = Directory.CreateDirectory($"{root}/fetched").FullName;
        byte[] large = RandomNumberGenerator.GetBytes(24 << 20);
        await CreateVmAsync(cluster, large);
        await RunAsync(node, "create", "schedule", "nightly", "--to", share, "--new", "--node", node.Name);
        await RunAsync(node, "backup", "vm", "db", "--schedule", "nightly", "--wait");

        // Another node forwards these requests, and all of them use one VM of libguestfs.
        string[] scheduled = ["--schedule", "nightly"];
        KctlResult listed = await RunAsync(other, ["backup", "files", "db", "/etc", "-o", "json", .. scheduled]);
        GuestFileList etc = listed.Read(ApiJson.Default.GuestFileList);
        Assert.Equal([Odd, Latin1, "app.conf", "fstab"], etc.Files.Select(file => file.Name));
        Assert.Equal(["ext4", "ntfs", "xfs"], etc.FileSystems.Select(f => f.Type).Order(StringComparer.Ordinal));
        await RunAsync(other, ["restore", "file", "db", "/etc", "--to", fetched, .. scheduled]);
        await RunAsync(other, ["restore", "file", "db", @"C:\notes.txt", "--filesystem", "/dev/sdc1", "--to", fetched, .. scheduled]);
        string[] names = ["etc/app.conf", $"etc/{Odd}", "notes.txt"];
        Assert.Equal(["on ext4", "odd", "on NTFS"], names.Select(name => File.ReadAllText($"{fetched}/{name}")));
        KctlResult mounted = await RunAsync(other, ["backup", "files", "db", "/srv", "-o", "name", .. scheduled]);
        Assert.Equal("endless\nlarge", mounted.Stdout.Trim());
        KctlResult missing = await other.KctlAsync(["backup", "files", "db", "/nowhere", .. scheduled]);
        Assert.Contains("has no /nowhere", missing.Stderr, StringComparison.Ordinal);

        await RunAsync(other, ["restore", "file", "db", "/conf", "--to", fetched, .. scheduled]);
        Assert.Equal("on ext4", await File.ReadAllTextAsync($"{fetched}/conf/app.conf"));
        await RunAsync(other, ["restore", "file", "db", $"/etc/{Latin1}", "--to", fetched, .. scheduled]);

        // .NET can neither read nor delete these files.
        string three = $"{fetched}/{{.,etc,conf}}/$'{Latin1}'";
        Assert.Equal("oldoldold", await Command.OutputAsync("bash", "-ec", $"cat {three}; rm {three}"));
        KctlResult below = await other.KctlAsync(["restore", "file", "db", "/mnt/omitted", "--to", fetched, .. scheduled]);
        KctlResult above = await other.KctlAsync(["restore", "file", "db", "/mnt", "--to", fetched, .. scheduled]);
        Assert.All([below, above], each => Assert.Contains("mounts LABEL=omitted at /mnt/omitted", each.Stderr, StringComparison.Ordinal));
        Assert.Equal((4, 8), (below.ExitCode, above.ExitCode));
        Assert.Equal("on NTFS", await File.ReadAllTextAsync($"{fetched}/mnt/notes/notes.txt"));

        await DownloadInBrowserAsync(cluster, share, large);

        // The end of the daemon has ended its visit, so only the next command holds the backup.
        string first = Path.GetFileNameWithoutExtension(Directory.GetFiles($"{share}/db", "*.qcow2").Single());
        await RunAsync(node, "backup", "vm", "db", "--to", share);
        await Until.SeenAsync("the visit has ended", () => Task.FromResult(Locks(share).FirstOrDefault()));
        Task<KctlResult> download = RunAsync(
            node, "restore", "file", "db", "/large", "--from", share, "--backup", first, "--filesystem", "/dev/data/files",
            "--to", fetched);
        await Until.SeenAsync("the download has begun", () => Task.FromResult(Locks(share).Length > 0 ? null : "no lock"));
        string[] prune = ["backup", "delete", "db", "--backup", first, "--from", share];
        KctlResult refused = await node.KctlAsync(prune);
        await download;

        Assert.Contains("cannot be deleted now", refused.Stderr, StringComparison.Ordinal);
        Assert.Equal(large, await File.ReadAllBytesAsync($"{fetched}/large"));
        await RunAsync(node, prune);
        Assert.Empty(Directory.GetFiles($"{share}/db", $"{first}.*"));
    });

    /// <summary>The second node serves the page, and the first one reads the backup. It is restarted at the end.</summary>
    private static async Task DownloadInBrowserAsync(ProtectedCluster cluster, string share, byte[] large)
    {
        string saved = Directory.CreateDirectory($"{cluster.Lan.Directory}/saved").FullName;
        await using Browser page = await Browser.OpenAsync(cluster.B.Socket, cluster.Lan.Directory);
        page.Driver.ExecuteCdpCommand("Browser.setDownloadBehavior", new() { ["behavior"] = "allow", ["downloadPath"] = saved });
        await page.GoAsync("vms/db/backups");
        await page.PressAsync("Files", "Open etc");
        await page.SeesAsync("<img src=x>", "dialog");
        Assert.Empty(await new Appearance(1280, IsDark: false).FaultsAsync(page, "backup-files"));
        await page.PressAsync("Download app.conf", $"Download {Latin1}");
        string Saved() => string.Join(", ", Directory.GetFiles(saved).Select(File.ReadAllText).Order(StringComparer.Ordinal));
        await Until.SeenAsync("two downloads", () => Task.FromResult(
            Directory.GetFiles(saved) is { Length: 2 } files && !files.Any(IsUnfinished) ? null : "not yet"));
        Assert.Equal("old, on ext4", Saved());
        page.AssertNoErrors();

        await page.PressAsync("Up", "Open srv");
        await WhileDamagedAsync($"{share}/db", large[^4096..], async () =>
        {
            await page.PressAsync("Download large");
            await page.SeesAsync("large was not saved", "dialog [role=alert]");
            await page.SeesAsync("checksum", "dialog [role=alert]");
        });

        long sent = await cluster.A.SentBytesAsync();
        await page.PressAsync("Download endless");
        await Until.SeenAsync(Slow, "the download runs", async () => await cluster.A.SentBytesAsync() - sent > 2 << 20 ? null : "not yet");
        await ProtectedCluster.RestartAsync(cluster.A);
        await page.SeesAsync("endless was not saved", "dialog [role=alert]");
        Assert.Equal("old, on ext4", Saved());

        static bool IsUnfinished(string file) => file.EndsWith(".crdownload", StringComparison.Ordinal) || Path.GetFileName(file)[0] == '.';
    }

    /// <summary>Damages the block of a backup that has some bytes. Afterwards, it repairs it and deletes the note of the damage.</summary>
    private static async Task WhileDamagedAsync(string folder, byte[] part, Func<Task> test)
    {
        string[] before = Directory.GetFiles(folder, "*", SearchOption.AllDirectories);
        (string file, int offset) = before.Where(path => path.EndsWith(".qcow2", StringComparison.Ordinal))
            .Select(path => (path, Offset: File.ReadAllBytes(path).AsSpan().IndexOf(part))).Single(found => found.Offset >= 0);
        void Write(byte value)
        {
            using SafeFileHandle handle = File.OpenHandle(file, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
            RandomAccess.Write(handle, [value], offset);
        }

        Write((byte)~part[0]);
        await test();
        Write(part[0]);
        Array.ForEach([.. Directory.GetFiles(folder, "*", SearchOption.AllDirectories).Except(before)], File.Delete);
    }

    private static string[] Locks(string share) => Directory.GetFiles($"{share}/db", "*.kcore-lock");

    private static async Task<KctlResult> RunAsync(LanNode node, params string[] words) => (await node.KctlAsync(words, Slow)).OrThrow();

    private static async Task CreateVmAsync(ProtectedCluster cluster, byte[] large)
    {
        await RunAsync(
            cluster.A, "create", "vm", "db", "--network", ProtectedCluster.Network, "--image", cluster.Image, "--memory", "160M", "--disk",
            "64M", "--firmware", "bios", "--stopped");
        await RunAsync(cluster.A, "attach", "disk", "db", "--name", "lvm", "--size", "512M");
        await RunAsync(cluster.A, "attach", "disk", "db", "--name", "ntfs", "--size", "64M");
        string source = Path.Combine(cluster.Lan.Directory, "large"), script = Path.Combine(cluster.Lan.Directory, "script");
        await File.WriteAllBytesAsync(source, large);
        IEnumerable<string> drives = (await cluster.A.VmAsync("db")).Disks.Select(disk => $"add-drive {disk.Path} format:raw");

        // Inside some VMs, /dev/kvm exists but cannot run a guest.
        await File.WriteAllTextAsync(script, $"""
            set-backend-setting force_tcg 1
            {string.Join('\n', drives)}
            run
            part-disk /dev/sda mbr
            mkfs ext4 /dev/sda1
            mount /dev/sda1 /
            mkdir /bin
            mkdir /srv
            mkdir /etc
            mkdir-p /mnt/omitted
            mkdir /mnt/notes
            ln-s /etc /conf
            write /etc/fstab "PARTUUID=unknown / ext4 defaults\n/dev/data/files /srv xfs defaults\nLABEL=omitted /mnt/omitted ext4\n"
            write-append /etc/fstab "/dev/disk/by-id/virtio-ntfs-part1 /mnt/notes ntfs defaults\n"
            write /etc/app.conf "on ext4"
            write "/etc/{Latin1}" old
            write "/etc/{Odd.Replace("\"", "\\\"", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal)}" odd
            umount /
            pvcreate /dev/sdb
            vgcreate data /dev/sdb
            lvcreate files data 400
            mkfs xfs /dev/data/files
            mount /dev/data/files /
            upload {source} /large
            touch /endless
            truncate-size /endless 1T
            umount /
            part-disk /dev/sdc mbr
            mkfs ntfs /dev/sdc1
            mount /dev/sdc1 /
            write /notes.txt "on NTFS"
            umount /
            """);
        (await Command.RunAsync("guestfish", ["--file", script], limit: Slow)).OrThrow();
    }
}
