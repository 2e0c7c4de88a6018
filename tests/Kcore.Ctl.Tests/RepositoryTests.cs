using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Offsite;

namespace Kcore.Ctl.Tests;

/// <summary>The names and the password files of repositories. No error may repeat a secret.</summary>
public sealed class RepositoryTests
{
    private const string Mark = "s3cr3t";

    [Fact]
    public void A_password_file_means_the_same_in_every_spelling()
    {
        for (int seed = 0; seed < 1000; seed++)
        {
            var random = new Random(seed);
            string password = Secret(random), key = Secret(random);
            string Any(params string[] choices) => choices[random.Next(choices.Length)];
            string Variable(string name, string value) => $"{Any("", "export ")}{name}{Any("=", " = ")}{Any(value, $"'{value}'", $"\"{value}\"")}";
            string[] lines =
            [
                Any(password, Variable("RESTIC_PASSWORD", password)),
                Variable(Any("AWS_SECRET_ACCESS_KEY", "aws_secret_access_key"), key),
                Any("", " ", "# the office"),
            ];
            random.Shuffle(lines);

            var secret = RepositorySecret.Parse(Any("", "\ufeff") + string.Join(Any("\n", "\r\n", " \n\n"), lines) + Any("", "\n", "\r\n"));

            Assert.Equal([(seed, "AWS_SECRET_ACCESS_KEY", key), (seed, "RESTIC_PASSWORD", password)], secret.Variables.Select(v => (seed, v.Key, v.Value)));
            Assert.Equal("a *** b ***", secret.Hide($"a {password} b {Uri.EscapeDataString(key)}"));
        }
    }

    [Fact]
    public void A_password_file_that_is_ambiguous_or_could_run_a_program_is_refused()
    {
        for (int seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            string[] faults = [Secret(random), $"RESTIC_PASSWORD={Mark}", $"RESTIC_PASSWORD_COMMAND={Mark}", $"LD_PRELOAD={Mark}", "\0", new('#', 2048)];

            AssertRefused(() => RepositorySecret.Parse($"{Secret(random)}\n{faults[seed % faults.Length]}"));
        }

        AssertRefused(() => RepositorySecret.Parse($"AWS_SECRET_ACCESS_KEY={Mark}\n"));
    }

    [Theory]
    [InlineData(" SFTP:backup@far:/srv/kcore\r\n", "sftp:backup@far:/srv/kcore")]
    [InlineData("sftp:far:/srv/a@b", "sftp:far:/srv/a@b")]
    [InlineData("sftp://backup@far:2222//srv", "sftp://backup@far:2222//srv")]
    [InlineData("rest:https://far:8000/kcore", "rest:https://far:8000/kcore")]
    [InlineData("rclone:far:kcore", "rclone:far:kcore")]
    [InlineData("/mnt/usb/a:b@c", "local:/mnt/usb/a:b@c")]
    public void A_repository_gets_its_usual_name(string given, string expected) => Assert.Equal(expected, ResticRepository.Check(given));

    [Fact]
    public void A_name_with_a_credential_is_refused()
    {
        string[] forms =
        [
            "rest:https://user:*@far:8000/kcore", "REST:http://:*@far", "s3:https://key:*@far/bucket", "s3:key:*@far/bucket", "sftp://user:*@far//srv",
            "sftp:user:*@far:/srv", "rclone::s3,secret_access_key=*:bucket", "https://user:*@far", "rest:https://user:/*@far", "*",
        ];
        for (int seed = 0; seed < 2000; seed++)
        {
            string form = forms[seed % forms.Length], secret = Secret(new Random(seed));

            AssertRefused(() => ResticRepository.Check(form.Replace("*", secret, StringComparison.Ordinal)));
        }
    }

    [Theory]
    [InlineData("backup vm a --to /tmp --copy-to rest:https://u:s3cr3t@far --password-file /dev/null")]
    [InlineData("backup vm a --to /tmp --copy-too=rest:https://u:s3cr3t@far")]
    [InlineData("bakup vm a --to /tmp --copy-to https://u:s3cr3t@far")]
    [InlineData("backup vm a --to rest:https://u:s3cr3t@far")]
    [InlineData("backup vm a --to /tmp --copy-to sftp:far:/srv --password s3cr3t")]
    [InlineData("backup vm a --to /tmp --copy-to sftp:far:/srv --password-file s3cr3t")]
    [InlineData("backup list rest:https://u:s3cr3t@far")]
    [InlineData("restore vm --all --form rest:https://u:s3cr3t@far")]
    [InlineData("restore vm --all --from https://u:s3cr3t@far")]
    [InlineData("set schedule nightly rest:https://u:s3cr3t@far")]
    [InlineData("create schedule nightly --to /tmp --every 7h --copy-to rest:https://u:s3cr3t@far")]
    public void No_error_or_correction_repeats_a_credential(string line)
    {
        (ExitCode code, string output, string error) = Kctl.Run("/nowhere", line.Split(' '));

        Assert.Equal(ExitCode.Usage, code);
        Assert.DoesNotContain(Mark, output + error, StringComparison.Ordinal);
    }

    private static string Secret(Random random) => $"{Mark}{new string(random.GetItems<char>("aZ9 #=$'\"\\%@:/ä", random.Next(12)))}x";

    private static void AssertRefused(Func<object> read)
    {
        Problem problem = Assert.Throws<ProblemException>(read).Problem;
        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.DoesNotContain(Mark, $"{problem.Message} {string.Join(' ', problem.Details)} {problem.Next}", StringComparison.Ordinal);
    }
}
