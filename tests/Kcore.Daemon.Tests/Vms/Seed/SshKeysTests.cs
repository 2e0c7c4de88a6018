using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Seed;

namespace Kcore.Daemon.Tests.Vms.Seed;

public sealed class SshKeysTests
{
    private const string Ed25519 = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u";
    private const string Ecdsa = "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBLYi3eM0AUnlKtB4WaOLSQqzlbIR1geaFoOhVc6jnEJjVgQ45VONkLGmFE8nOv6TsbebEjvd0iQ/sljXmNJxk6U=";
    private const string SmallRsa = "ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAAAYQCiIII8/ebxwmsw+Q7H3QHkiHU0og8LDQTDbtgOceD9d7B2cOuUC9UzX5c9qthhm5H/yRH1fM7UWLu/LOA3U8m9+g/wFp3JV1Z0BmZ2z7C064kCxEJp2hz2umbT+LbUsQE=";
    private const string Certificate = "ecdsa-sha2-nistp256-cert-v01@openssh.com AAAAKGVjZHNhLXNoYTItbmlzdHAyNTYtY2VydC12MDFAb3BlbnNzaC5jb20AAAAgChTl6Avw1TKRMUHbLXi7iT/Q29ICXEiBT7QShwSUSdMAAAAIbmlzdHAyNTYAAABBBLYi3eM0AUnlKtB4WaOLSQqzlbIR1geaFoOhVc6jnEJjVgQ45VONkLGmFE8nOv6TsbebEjvd0iQ/sljXmNJxk6UAAAAAAAAAAAAAAAEAAAACaWQAAAAAAAAAAAAAAAD//////////wAAAAAAAACCAAAAFXBlcm1pdC1YMTEtZm9yd2FyZGluZwAAAAAAAAAXcGVybWl0LWFnZW50LWZvcndhcmRpbmcAAAAAAAAAFnBlcm1pdC1wb3J0LWZvcndhcmRpbmcAAAAAAAAACnBlcm1pdC1wdHkAAAAAAAAADnBlcm1pdC11c2VyLXJjAAAAAAAAAAAAAAAzAAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1uAAAAUwAAAAtzc2gtZWQyNTUxOQAAAED0c3TdiNHPH/eKQKK3Kc85lg+nKpZ6ptKIahUR8hK0FtRMzPHg9ed9Uz823pkfG5dqtkhhJvLgEv6PLeHZTrEN";

    [Theory]
    [InlineData(Ed25519)]
    [InlineData(Ecdsa)]
    [InlineData(Certificate)]
    [InlineData(Ed25519 + " me@laptop of mine")]
    [InlineData("from=\"10.0.0.0/8\",command=\"echo \\\"ssh-rsa x\\\"\" " + Ed25519 + " me")]
    [InlineData("restrict\t" + Ed25519)]
    public void A_key_is_passed_on_as_it_is_written(string line) => Assert.Equal(line, Assert.Single(SshKeys.Parse(line, "sshKeys")));

    [Theory]
    [InlineData(Ed25519 + " a@host" + Ecdsa + " b@host", true)]
    [InlineData(Ed25519 + " " + Ed25519, true)]
    [InlineData(Ed25519 + " a@hostfrom=\"10.0.0.1\" " + Ecdsa, true)]
    [InlineData(Ed25519 + " AAAA", false)]
    [InlineData("command=\"greet \\\" " + Ecdsa + "\" " + Ed25519, false)]
    public void A_VM_with_joined_keys_has_a_warning(string line, bool isJoined) => Assert.Equal(
        isJoined ? 1 : 0,
        Daemon.Vms.Commands.VmReports.WarningsOf(VmSample.Record.With(s => s with { SshKeys = SshKeys.Parse(line, "sshKeys") })).Length);

    [Fact]
    public void Files_have_comments_blank_lines_other_line_endings_and_duplicates() => Assert.Equal(
        [Ed25519 + " me", Ecdsa],
        SshKeys.Parse($"\ufeff# my keys\r\n\r\n  {Ed25519} me  \r\n{Ecdsa}\r\n{Ed25519} the same\r\n", "authorized_keys").ToArray());

    [Theory]
    [InlineData("", 0)]
    [InlineData("# none\n\n", 0)]
    public void No_key_is_no_fault(string text, int count) => Assert.Equal(count, SshKeys.Parse(text, "sshKeys").Length);

    [Theory]
    [InlineData("-----BEGIN OPENSSH PRIVATE KEY-----\nSECRET", 1, "private key")]
    [InlineData("\nPuTTY-User-Key-File-3: ssh-ed25519\nSECRET", 2, "private key")]
    [InlineData("SECRETb3BlbnNzaC1rZXktdjEAAAAABG5vbmUAAAAEbm9uZQ", 1, "no public key")]
    [InlineData("ssh-ed25519", 1, "incomplete")]
    [InlineData("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k", 1, "incomplete")]
    [InlineData("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8\nvwUKE/+Maj1u", 1, "incomplete")]
    [InlineData("ssh-rsa AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u", 1, "incomplete")]
    [InlineData(Ed25519 + "\nssh-dss AAAA", 2, "DSA")]
    [InlineData("---- BEGIN SSH2 PUBLIC KEY ----", 1, "ssh-keygen -i")]
    [InlineData("command=\"unclosed " + Ed25519, 1, "no public key")]
    [InlineData("from=10.0.0.0/8 " + Ed25519, 1, "double quotes")]
    [InlineData("- " + Ed25519, 1, "options")]
    [InlineData("10.0.0.5 " + Ed25519, 1, "options")]
    [InlineData("no-pty,none " + Ed25519, 1, "options")]
    [InlineData("no-pty, " + Ed25519, 1, "options")]
    [InlineData(SmallRsa, 1, "1024 bits")]
    [InlineData("a\u001b[2J", 1, "control characters")]
    public void Anything_else_is_refused_with_its_line_and_never_repeated(string text, int line, string reason)
    {
        Problem problem = Assert.Throws<RefusedException>(() => SshKeys.Parse(text, "id_rsa")).Problem;

        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.StartsWith($"id_rsa, line {line}: ", problem.Message, StringComparison.Ordinal);
        Assert.Contains(reason, problem.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("SECRET", problem.Message + problem.Next, StringComparison.Ordinal);
    }
}
