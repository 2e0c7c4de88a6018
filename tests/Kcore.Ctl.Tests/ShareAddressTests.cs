using Kcore.Client;
using Kcore.Ctl.Commands.Backups;
using Kcore.Transfers.Shares;

namespace Kcore.Ctl.Tests;

public sealed class ShareAddressTests
{
    [Theory]
    [InlineData(" NFS://Nas//volume1/backup/ ", "nfs://nas/volume1/backup", "nas:/volume1/backup")]
    [InlineData("nfs://nas:/backup", "nfs://nas/backup", "nas:/backup")]
    [InlineData("nas:/", "nfs://nas/", "nas:/")]
    [InlineData("[fd00::1]:/a@b", "nfs://[fd00::1]/a@b", "[fd00::1]:/a@b")]
    [InlineData("//nas/backup", "smb://nas/backup", "//nas/backup")]
    [InlineData(@"\\nas\backup$\Büro", "smb://nas/backup$/Büro", "//nas/backup$/Büro")]
    [InlineData(@"cifs://OFFICE\me@nas:4455/my%20vms", "smb://OFFICE;me@nas:4455/my vms", "//nas/my vms")]
    [InlineData("/run/kcore-shares/smb+me@nas+backup/web", "smb://me@nas/backup/web", "//nas/backup/web")]
    public void Each_form_becomes_a_URL_and_the_source_of_a_mount(string typed, string url, string source)
    {
        Assert.Equal(url, RepositoryOptions.Directory(typed));
        Assert.Contains($"What={source}", UnitOf(ShareAddress.Parse(url)!).Text.Split('\n'));
    }

    [Theory]
    [InlineData("/mnt/nas:/backup")]
    [InlineData("//var/no-backups")]
    [InlineData("nfs")]
    public void A_path_stays_a_path(string path) => Assert.Equal(Path.GetFullPath(path), RepositoryOptions.Directory(path));

    [Theory]
    [InlineData("smb://me:horse@nas/backup", "contains a password")]
    [InlineData("//me:horse/1@nas/backup", "contains a password")]
    [InlineData("smb://me%horse@nas/backup", "invalid server or user")]
    [InlineData("smb://nas/backup,password=horse", "invalid directory")]
    [InlineData("smb://nas/", "lacks the directory")]
    [InlineData("nfs://nas", "lacks the directory")]
    [InlineData("nfs://nas:70000/a", "invalid port")]
    [InlineData("nfs://-o/a", "invalid server")]
    [InlineData("nfs://nas/a/../b", "invalid directory")]
    [InlineData("nfs://me@nas/a", "has a user")]
    [InlineData(@"\nasbackup", "lost its backslashes")]
    public void A_wrong_address_is_refused_and_not_repeated(string typed, string reason)
    {
        string message = Assert.Throws<ProblemException>(() => RepositoryOptions.Directory(typed)).Message;

        Assert.Contains(reason, message, StringComparison.Ordinal);
        Assert.DoesNotContain("horse", message, StringComparison.Ordinal);
    }

    [Fact]
    public void Any_accepted_address_returns_from_its_mount_point_and_adds_no_line_or_option_to_its_unit()
    {
        string[] pieces = [.. "aB1ü -./@;:+$,=%\\\"'\n".Select(c => c.ToString()), "%0A", "%2F", "%25", new string('-', 40)];

        // With this password, each unit has the option for UTF-8, whatever its address is.
        static string TextOf(ShareAddress share) => (UnitOf(share) with { HasAsciiPassword = false }).Text;
        string plain = TextOf(ShareAddress.Parse("smb://me@nas/a")!);
        int accepted = 0;
        for (int seed = 0; seed < 3000; seed++)
        {
            var random = new Random(seed);
            string Any() => string.Concat(random.GetItems(pieces, random.Next(3)));
            ShareAddress? share = null;
            if (Record.Exception(() => share = ShareAddress.Parse($"smb://me{Any()}@nas/a{Any()}/{Any()}")) is ProblemException)
            {
                continue;
            }

            accepted++;
            Assert.Equal(share, ShareAddress.Parse(share!.MountPoint));
            Assert.Equal(share, ShareAddress.Parse(share.ToString()));
            Assert.Equal(Syntax(plain), Syntax(TextOf(share)));
            Assert.InRange(UnitOf(share).Name.Length, 1, 255);
        }

        Assert.InRange(accepted, 300, 2700);

        static string Syntax(string unit) => string.Concat(unit.Where("\n,%\\\"'".Contains));
    }

    [Fact]
    public void A_password_keeps_its_spaces_and_adds_no_line_to_the_credentials()
    {
        string password = SharePassword.Check("smb://me@nas/a", "\ufeff a,b \r\n");

        Assert.Equal("domain=OFFICE\nusername=me\npassword= a,b \n", SharePassword.Credentials("OFFICE;me", password));
        Assert.Throws<ProblemException>(() => SharePassword.Check("smb://me@nas/a", "a\nusername=root"));
        Assert.Throws<ProblemException>(() => SharePassword.Check("smb://nas/a", "a"));
    }

    [Theory]
    [InlineData("Created symlink\nmount.nfs: access denied", "mount.nfs: access denied")]
    [InlineData("mount error(13): Permission denied\nRefer to the manual", "mount error(13): Permission denied")]
    [InlineData("Created symlink", "the server has not answered within 120 s")]
    public void The_cause_of_a_failed_mount_is_the_complaint_of_its_helper(string output, string cause) =>
        Assert.Equal(cause, ShareUnit.CauseIn(output.Split('\n')));

    [Theory]
    [InlineData("smb://office@nas/backup", true, false)]
    [InlineData("smb://office@nas/backup", false, true)]
    [InlineData("smb://office@nas/büro", true, true)]
    [InlineData("smb://jörg@nas/backup", true, true)]
    [InlineData("nfs://nas/büro", true, false)]
    public void Only_a_text_that_is_not_ASCII_needs_the_module_for_UTF8(string url, bool hasAsciiPassword, bool needsModule)
    {
        ShareUnit unit = UnitOf(ShareAddress.Parse(url)!) with { HasAsciiPassword = hasAsciiPassword };
        string hint = unit.HintFor("mount error(79): Can not access a needed shared library");

        Assert.Equal(needsModule, unit.Text.Contains("iocharset=utf8", StringComparison.Ordinal));
        Assert.Equal(needsModule, hint.Contains("nls_utf8", StringComparison.Ordinal));
    }

    private static ShareUnit UnitOf(ShareAddress share) => new(share, share.MountPoint);
}
