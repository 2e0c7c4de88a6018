using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Upgrades;
using Kcore.TestKit.Processes;

namespace Kcore.Ctl.Tests.Upgrades;

/// <summary>Runs the real <c>host.sh</c> with stand-ins for ssh, sudo, id and kctl.</summary>
public sealed class SudoTests : IDisposable
{
    private const string Password = """ it's "$ä" \""", Joined = "node install --token - --site a b<the token";

    /// <summary>Asks for a password unless <c>PASSWORD</c> is empty.</summary>
    private const string Sudo = """
        #!/bin/sh
        while [ "$1" != sh ]; do
          [ "$1" != -S ] || [ -z "$PASSWORD" ] || IFS= read -r given
          shift
        done
        [ "$given" = "$PASSWORD" ] && ROOT=yes exec "$@"
        """;

    private readonly string _bin = Directory.CreateTempSubdirectory("sudo").FullName;
    private readonly Dictionary<string, string> _passwords = new(StringComparer.Ordinal);
    private readonly List<string> _arguments = [], _prompts = [];
    private readonly Queue<string> _typed = new([Password]);
    private readonly Surroundings _around;
    private SudoLogins _logins;

    public SudoTests()
    {
        Executable.Write(Path.Combine(_bin, "sudo"), Sudo);
        Executable.Write(Path.Combine(_bin, "id"), "#!/bin/sh\n[ -n \"$ROOT\" ] && echo 0 || echo 1000");
        Executable.Write(Path.Combine(_bin, "kctl"), "#!/bin/sh\n[ -n \"$ROOT\" ] && printf '%s<%s' \"$*\" \"$(cat)\"");
        foreach (string program in (string[])["sh", "base64", "cat"])
        {
            File.CreateSymbolicLink(Path.Combine(_bin, program), $"/bin/{program}");
        }

        _around = new(TextWriter.Null, TextWriter.Null, _ => null, TimeProvider.System, _ => { }, false, false, () => Stream.Null, default)
        {
            Run = Ssh,
        };
        _logins = new SudoLogins(_around with { IsInputTerminal = true }, Ask);
    }

    [Theory]
    [InlineData("root@a")]
    [InlineData("alias-of-root")]
    public void Root_needs_no_sudo(string destination)
    {
        File.Delete(Path.Combine(_bin, "sudo"));
        Assert.Equal(Joined, Join(destination));
    }

    [Fact]
    public void A_user_without_a_password_needs_no_terminal()
    {
        _logins = new SudoLogins(_around, Ask);
        Assert.Equal(Joined, Join("admin@a"));
    }

    [Fact]
    public void The_password_is_asked_once_for_all_hosts_and_is_in_no_argument()
    {
        _passwords["admin@a"] = _passwords["admin@b"] = Password;

        Assert.All(["admin@a", "admin@b", "admin@a"], destination => Assert.Equal(Joined, Join(destination)));

        Assert.Equal(["Password of admin@a for sudo: "], _prompts);
        Assert.DoesNotContain(_arguments, argument => argument.Contains("$ä", StringComparison.Ordinal));
    }

    [Fact]
    public void A_host_with_another_password_asks_for_its_own()
    {
        (_passwords["admin@a"], _passwords["admin@b"]) = (Password, "another");
        _typed.Enqueue("another");

        Assert.All(["admin@a", "admin@b", "admin@a"], destination => Assert.Equal(Joined, Join(destination)));

        Assert.Equal(2, _prompts.Count);
    }

    [Fact]
    public void A_password_that_sudo_no_longer_reads_does_not_reach_the_verb()
    {
        _passwords["admin@a"] = Password;
        Join("admin@a");
        _passwords.Clear();

        Assert.Equal(Joined, Join("admin@a"));
    }

    [Fact]
    public void A_wrong_password_is_refused()
    {
        _passwords["admin@a"] = "another";
        AssertRefused("sudo refuses admin@a", "ssh -t admin@a sudo -l");
    }

    [Fact]
    public void Without_a_terminal_no_password_is_asked()
    {
        _passwords["admin@a"] = Password;
        _logins = new SudoLogins(_around, Ask);

        AssertRefused("kctl has no terminal", "ssh -t admin@a sudo visudo");
        Assert.Empty(_prompts);
    }

    [Fact]
    public void A_host_without_sudo_is_refused()
    {
        File.Delete(Path.Combine(_bin, "sudo"));
        AssertRefused("the host has no sudo", "ssh admin@a id");
    }

    public void Dispose() => Directory.Delete(_bin, recursive: true);

    private void AssertRefused(string cause, string next)
    {
        Problem problem = Assert.ThrowsAny<ProblemException>(() => Join("admin@a")).Problem;
        Assert.Contains(cause, problem.Message, StringComparison.Ordinal);
        Assert.Equal(next, problem.Next);
    }

    private string Join(string destination)
    {
        using MemoryStream input = new("the token"u8.ToArray()), output = new();
        new HostShell(_around, destination, (destination, _logins)).Do("the join", ["join", "--site", "a b"], input, output);
        return Encoding.UTF8.GetString(output.ToArray());
    }

    private string Ask(string prompt)
    {
        _prompts.Add(prompt);
        return _typed.Dequeue();
    }

    private int Ssh(ProgramCall call)
    {
        _arguments.AddRange(call.Arguments);
        string destination = call.Arguments[^2];
        var variables = new Dictionary<string, string>(StringComparer.Ordinal)
        {
            ["PATH"] = _bin,
            ["PASSWORD"] = _passwords.GetValueOrDefault(destination, ""),
            ["ROOT"] = destination.Contains("root", StringComparison.Ordinal) ? "yes" : "",
        };
        return ProgramCall.Start(call with { Program = "sh", Arguments = ["-c", call.Arguments[^1]], Environment = variables });
    }
}
