using System.Formats.Tar;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Files;

namespace Kcore.Ctl.Tests;

public sealed class FetchedFilesTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("kcore-fetched-");
    private readonly JobRecorder _report = new();

    public void Dispose() => _root.Delete(recursive: true);

    [Theory]
    [InlineData(null, "/")]
    [InlineData("etc//nginx/", "/etc/nginx")]
    [InlineData("/../etc/./b", "/etc/b")]
    [InlineData(@"C:\Users\me", "/Users/me")]
    [InlineData(@"/srv/a\b ", @"/srv/a\b ")]
    public void A_path_is_accepted_as_people_type_it(string? typed, string expected) => Assert.Equal(expected, GuestPath.Of(typed));

    [Theory]
    [InlineData("M\u00fcller.doc", @"M\xfcller.doc")]
    [InlineData("M\u00c3\u00bcller\u00c3", "M\u00fcller\\xc3")]
    [InlineData(@"a\x2db.mount", @"a\x2db.mount")]
    [InlineData(@"\xfc\x5c\", @"\x5cxfc\x5cx5c\")]
    public void The_text_of_a_name_has_all_its_bytes(string latin1, string text)
    {
        Assert.Equal(text, GuestPath.TextOf(Encoding.Latin1.GetBytes(latin1)));
        Assert.Equal(Encoding.Latin1.GetBytes(latin1), GuestPath.BytesOf(GuestPath.NameOf(GuestPath.Of($"/srv/{text}"))));
    }

    [Fact]
    public async Task A_single_file_keeps_the_bytes_of_its_name_and_is_not_overwritten()
    {
        string directory = _root.CreateSubdirectory(@"to\xe4").FullName, path = @"/srv/M\xfcller.doc";
        var files = new FetchedFiles(_report, new GuestFile(GuestPath.NameOf(path), GuestFile.Regular, 5));

        files.Store(FetchedFiles.TargetOf(directory, path), read => read(new MemoryStream("guest"u8.ToArray())));

        Assert.Throws<ProblemException>(() => FetchedFiles.TargetOf(directory, path));
        Assert.Equal("guest", await Command.OutputAsync("bash", "-ec", @"cd ""$0""; cat $'M\xfcller.doc'; rm ./*", directory));
    }

    [Theory]
    [InlineData(1, 40 << 20)]
    [InlineData(10_000, 1)]
    public async Task A_fetch_stops_before_its_file_system_is_full_and_leaves_nothing(int count, int bytes)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root, to mount a small file system");
        byte[] content = [.. Enumerable.Repeat((byte)1, bytes)];
        using MemoryStream archive = ArchiveOf(Enumerable.Range(0, count).Select(
            i => new GnuTarEntry(TarEntryType.RegularFile, $"./{i}") { DataStream = new MemoryStream(content) }));
        await Command.OutputAsync("mount", "-t", "tmpfs", "-o", "size=30m,nr_inodes=20k", "kcore-test", _root.FullName);
        try
        {
            var drive = new DriveInfo(_root.FullName);
            long leastFree = long.MaxValue;
            using var watched = new PieceStream(() =>
            {
                byte[] piece = new byte[4096];
                leastFree = Math.Min(leastFree, drive.AvailableFreeSpace);
                return archive.Read(piece) is > 0 and var length ? piece[..length] : null;
            });
            var files = new FetchedFiles(_report, new GuestFile("www", GuestFile.Directory, 0));

            ProblemException failure = Assert.Throws<ProblemException>(
                () => files.Store(FetchedFiles.TargetOf(_root.FullName, "/www"), read => read(watched)));

            Assert.EndsWith("left; --to names another directory", failure.Problem.Message, StringComparison.Ordinal);
            Assert.InRange(leastFree, drive.TotalSize / 100, drive.TotalSize / 50);
            Assert.Empty(_root.GetFileSystemInfos());
        }
        finally
        {
            await Command.OutputAsync("umount", "--lazy", _root.FullName);
        }
    }

    [Fact]
    public void The_parent_of_a_name_is_not_guessed() => Assert.Throws<ProblemException>(() => GuestPath.Of("/opt/current/../conf"));

    [Fact]
    public void Another_drive_of_Windows_is_not_taken_for_the_first() => Assert.Throws<ProblemException>(() => GuestPath.Of(@"D:\etc"));

    [Fact]
    public async Task What_tar_has_packed_returns_with_its_names_holes_and_hard_links()
    {
        string guest = _root.CreateSubdirectory("guest").FullName, archive = Path.Combine(_root.FullName, "guest.tar");
        string target = FetchedFiles.TargetOf(_root.FullName, "/www");
        await Command.OutputAsync("bash", "-ec", """
            cd "$0"
            long=$(printf '\xe4\xee\xea%.0s' {1..80})
            mkdir "$long"
            echo one > $'M\xfcller.doc'
            echo two > $'M\xf6ller.doc'
            echo three > "$long/$long"
            ln -s "$long/$long" link
            ln "$long/$long" same
            echo last | dd of=sparse bs=1M seek=16 status=none
            truncate -s 32M sparse
            tar -cf "$1" .
            """, guest, archive);
        var files = new FetchedFiles(_report, new GuestFile("www", GuestFile.Directory, 0));
        byte[] packed = await File.ReadAllBytesAsync(archive);

        Assert.Throws<ProblemException>(() => new FetchedFiles(_report, new GuestFile("www", GuestFile.Directory, 0))
            .Store(target, read => read(new MemoryStream(packed[..^(64 << 10)]))));
        Assert.Equal(2, _root.GetFileSystemInfos().Length);
        files.Store(target, read => read(new MemoryStream(packed)));

        string seen = await Command.OutputAsync("bash", "-ec", """
            trap 'rm -r "$0" "$1"' EXIT
            diff -r --no-dereference "$0" "$1"
            echo "$(stat -c %h "$1/same") $(($(stat -c %b "$1/sparse") < 2048))"
            """, guest, target);
        Assert.Equal("2 1", seen.Trim());
        Assert.Equal((5, 0), (files.Count, files.LeftOut));
    }

    [Fact]
    public void A_name_that_the_target_cannot_store_costs_only_its_file()
    {
        string target = Fetch(FileOf("./" + new string('\u4e2d', 100), UnixFileMode.UserRead), FileOf("./next", UnixFileMode.UserRead));

        Assert.Equal("guest", File.ReadAllText(Assert.Single(Directory.GetFiles(target)), Encoding.UTF8));
        Assert.EndsWith("is left out: File name too long", Assert.Single(_report.Lines), StringComparison.Ordinal);
    }

    [Fact]
    public void A_directory_returns_with_its_links_but_without_dangerous_modes()
    {
        string target = Fetch(
            new GnuTarEntry(TarEntryType.Directory, "./"),
            new GnuTarEntry(TarEntryType.Directory, "./bin/"),
            FileOf("./bin/su", (UnixFileMode)Convert.ToInt32("6777", 8)),
            new GnuTarEntry(TarEntryType.HardLink, "./same") { LinkName = "./bin/su" },
            new GnuTarEntry(TarEntryType.SymbolicLink, "./link") { LinkName = "bin/su" },
            new GnuTarEntry(TarEntryType.Fifo, "./pipe"));

        Assert.All((string[])["bin/su", "same", "link"], name => Assert.Equal("guest", File.ReadAllText(Path.Combine(target, name))));
        Assert.Equal(0, (int)File.GetUnixFileMode(Path.Combine(target, "bin/su")) & Convert.ToInt32("7022", 8));
        Assert.StartsWith("./pipe is left out", Assert.Single(_report.Lines), StringComparison.Ordinal);
        Assert.Throws<ProblemException>(() => FetchedFiles.TargetOf(_root.FullName, "/www"));
    }

    [Fact]
    public void No_archive_changes_a_file_outside_its_directory()
    {
        string outside = _root.CreateSubdirectory("outside").FullName, secret = Path.Combine(outside, "secret");
        File.WriteAllText(secret, "host");
        string[] parts = ["a", "b", "secret", "..", ".", "", "outside"];
        string[] links = [outside, secret, "..", "../..", "../../outside/secret", "a"];
        for (int seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            string Name() => (random.Next(8) == 0 ? outside + "/" : "./") + string.Join('/', random.GetItems(parts, random.Next(1, 4)));
            TarEntry Entry() => random.Next(4) switch
            {
                0 => new GnuTarEntry(TarEntryType.Directory, Name()),
                1 => new GnuTarEntry(TarEntryType.SymbolicLink, Name()) { LinkName = random.GetItems(links, 1)[0] },
                2 => new GnuTarEntry(TarEntryType.HardLink, Name()) { LinkName = random.Next(2) == 0 ? Name() : secret },
                _ => FileOf(Name(), UnixFileMode.UserRead),
            };

            string target = Fetch([.. Enumerable.Range(0, 40).Select(_ => Entry())]);

            Assert.Equal([secret], Directory.GetFileSystemEntries(outside));
            Assert.Equal("host", File.ReadAllText(secret));
            Assert.Equal([outside, target], Directory.GetFileSystemEntries(_root.FullName).Order(StringComparer.Ordinal));
            Directory.Delete(target, recursive: true);
        }
    }

    [Fact]
    public void A_download_that_fails_leaves_nothing()
    {
        var files = new FetchedFiles(_report, new GuestFile("www", GuestFile.Regular, 5));

        Assert.Throws<ProblemException>(() => files.Store(FetchedFiles.TargetOf(_root.FullName, "/www"), read =>
        {
            read(new MemoryStream("gue"u8.ToArray()));
            throw ProblemException.WentAway();
        }));

        Assert.Empty(_root.GetFileSystemInfos());
    }

    private static GnuTarEntry FileOf(string name, UnixFileMode mode) =>
        new(TarEntryType.RegularFile, name) { DataStream = new MemoryStream("guest"u8.ToArray()), Mode = mode };

    private static MemoryStream ArchiveOf(IEnumerable<TarEntry> entries)
    {
        var archive = new MemoryStream();
        using (var writer = new TarWriter(archive, leaveOpen: true))
        {
            entries.ToList().ForEach(writer.WriteEntry);
        }

        archive.Position = 0;
        return archive;
    }

    private string Fetch(params TarEntry[] entries)
    {
        using MemoryStream archive = ArchiveOf(entries);
        string target = FetchedFiles.TargetOf(_root.FullName, "/var/www");
        new FetchedFiles(_report, new GuestFile("www", GuestFile.Directory, 0)).Store(target, read => read(archive));
        return target;
    }
}
