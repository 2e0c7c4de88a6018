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
    [InlineData("/../etc/./a/../b", "/etc/b")]
    [InlineData(@"C:\Users\me", "/Users/me")]
    [InlineData(@"/srv/a\b ", @"/srv/a\b ")]
    public void A_path_is_accepted_as_people_type_it(string? typed, string expected) => Assert.Equal(expected, GuestPath.Of(typed));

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

    private string Fetch(params TarEntry[] entries)
    {
        using var archive = new MemoryStream();
        using (var writer = new TarWriter(archive, leaveOpen: true))
        {
            Array.ForEach(entries, writer.WriteEntry);
        }

        archive.Position = 0;
        string target = FetchedFiles.TargetOf(_root.FullName, "/var/www");
        new FetchedFiles(_report, new GuestFile("www", GuestFile.Directory, 0)).Store(target, read => read(archive));
        return target;
    }
}
