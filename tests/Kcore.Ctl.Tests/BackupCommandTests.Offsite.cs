using System.Diagnostics;
using System.Text.Json.Nodes;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Programs;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>Copies backups with the real restic, to a repository on this host.</summary>
public sealed partial class BackupCommandTests
{
    private const string Password = "correct horse", ServerKey = "battery-staple";

    private string Repository => Path.Combine(_root.FullName, "far");

    [Trait("Category", "long")]
    [Fact]
    public void A_repository_and_its_password_are_enough_to_list_check_and_restore_and_no_program_gets_a_secret_as_an_argument()
    {
        EmptyRepository.Create(Repository);
        List<ProcessStartInfo> programs = [];
        _beforeProgram = programs.Add;
        string first = BackUp(0).File, name = Path.GetFileNameWithoutExtension(first);
        Made second = BackUp(1, CopyOptions());
        Assert.InRange((long)second.Json["copy"]!["addedBytes"]!, DiskBytes, long.MaxValue);
        Directory.Delete(Share, recursive: true);
        string[] secret = CopyOptions()[2..];

        foreach ((string verb, string from) in ((string, string)[])[("list", $"local:{Repository}"), ("check", Repository)])
        {
            (ExitCode code, string output, string error) = Kctl.Run("/nowhere", ["backup", verb, "--from", from, "-o", "json", .. secret]);
            Assert.True(code == ExitCode.Done, error);
            Assert.Equal(
                [(name, null), (Path.GetFileNameWithoutExtension(second.File), null)],
                JsonNode.Parse(output)!.AsArray().Select(backup => ((string?)backup!["name"], (string?)backup["damage"])));
        }

        Assert.Equal(_content[second.File], Restore($"local:{Repository}", "--all", secret));
        Assert.Equal(_content[first], Restore($"local:{Repository}", Vm, [.. secret, "--backup", name]));
        Assert.Contains(programs, program => program.Environment.Values.Contains(ServerKey));
        Assert.DoesNotContain(
            programs.SelectMany(program => program.ArgumentList),
            word => word.Contains(Password, StringComparison.Ordinal) || word.Contains(ServerKey, StringComparison.Ordinal));
    }

    [Trait("Category", "long")]
    [Fact]
    public void With_another_password_the_backup_is_made_and_its_copy_fails()
    {
        BackUp(0, CopyOptions());
        string[] wrong = CopyOptions("wrong horse");

        (ExitCode code, string output, string error) = Run(1, ["backup", "vm", Vm, "--to", Share, .. wrong]);

        Assert.Equal((ExitCode.Partial, 2), (code, Left.Length));
        Assert.Contains("has another password", error, StringComparison.Ordinal);
        Assert.Contains($"kctl backup vm {Vm} --to {Share} {string.Join(' ', wrong)}", error, StringComparison.Ordinal);
        (code, _, string refusal) = Run(1, ["restore", "vm", Vm, "--from", .. wrong[1..]]);
        Assert.Equal(ExitCode.PermissionDenied, code);
        Assert.DoesNotContain("horse", output + error + refusal, StringComparison.Ordinal);

        // The message of restic has this word too.
        Assert.Equal(ExitCode.PermissionDenied, Run(1, ["restore", "vm", Vm, "--from", .. CopyOptions("wrong")[1..]]).Item1);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task Old_copies_are_pruned_only_when_asked_and_only_by_their_own_series_and_directory()
    {
        EmptyRepository.Create(Repository);
        DateCopies(-7 * 365);
        BackUp(0, CopyOptions());
        BackUp(0.5, [.. CopyOptions(), "--series", "monthly"]);
        string archive = _root.CreateSubdirectory("archive").FullName;
        Assert.Equal(ExitCode.Done, Run(0.6, ["backup", "vm", Vm, "--to", archive, "--new", .. CopyOptions()]).Item1);
        DateCopies(1);

        BackUp(1, CopyOptions());
        Assert.Equal(4, await CountAsync());

        Made last = BackUp(2, [.. CopyOptions(), "--copy-keep-days", "30"]);
        Assert.Equal("", last.Error);
        Assert.Equal(
            [$"{archive}/{Vm} none", $"{Share}/{Vm} monthly"],
            JsonNode.Parse(await SnapshotsAsync())!.AsArray()
                .Where(snapshot => ((DateTimeOffset)snapshot!["time"]!).Year == 2020)
                .Select(snapshot => $"{snapshot!["paths"]![0]} {((string)snapshot["tags"]![1]!).Split('-')[1]}")
                .Order(StringComparer.Ordinal));
        Assert.Equal(4, await CountAsync());

        async Task<int> CountAsync() => JsonNode.Parse(await SnapshotsAsync())!.AsArray().Count;
        Task<string> SnapshotsAsync() =>
            Command.OutputAsync("env", $"RESTIC_PASSWORD={Password}", "restic", "--no-cache", "-r", Repository, "snapshots", "--json");
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task An_offsite_copy_has_no_entry_of_a_lock()
    {
        EmptyRepository.Create(Repository);
        BackUp(0, CopyOptions());

        string files =
            await Command.OutputAsync("env", $"RESTIC_PASSWORD={Password}", "restic", "--no-cache", "-r", Repository, "ls", "latest");

        Assert.Contains(".qcow2", files, StringComparison.Ordinal);
        Assert.DoesNotContain(LockEntry.Ending, files, StringComparison.Ordinal);
    }

    private string[] CopyOptions(string password = Password)
    {
        Assert.SkipWhen(ProgramPath.Find("restic") is null, "needs restic (./dev setup installs it)");
        string file = Path.Combine(_root.FullName, "password");
        File.WriteAllText(file, $"{password}\nAWS_SECRET_ACCESS_KEY={ServerKey}\n");
        return ["--copy-to", $"local:{Repository}", "--password-file", file];
    }
}
