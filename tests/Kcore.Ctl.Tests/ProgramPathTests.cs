using System.Text;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Programs;

namespace Kcore.Ctl.Tests;

/// <summary>The current directory has a program, as that of an unpacked appliance may.</summary>
public sealed class ProgramPathTests : IDisposable
{
    private readonly string _name = $"program-{Guid.NewGuid():n}";

    public ProgramPathTests() => Executable.Write(_name, "#!/bin/sh\n");

    public void Dispose() => File.Delete(_name);

    [Fact]
    public void A_program_of_the_current_directory_is_not_started() => Assert.Contains(
        "no directory of PATH",
        Assert.Throws<CommandFailure>(() => ProgramCall.Start(new ProgramCall(_name, [], Stream.Null))).Problem.Message,
        StringComparison.Ordinal);

    [Fact]
    public void Only_executable_files_in_absolute_directories_are_found()
    {
        string path = $"/usr/bin:{Environment.CurrentDirectory}";
        Assert.Null(ProgramPath.Find(_name, ".::/usr/bin"));
        Assert.Equal(Path.GetFullPath(_name), ProgramPath.Find(_name, path));

        File.SetUnixFileMode(_name, UnixFileMode.UserRead);

        Assert.Null(ProgramPath.Find(_name, path));
    }

    [Fact]
    public void A_started_program_does_not_search_the_current_directory_either()
    {
        using var output = new MemoryStream();

        ProgramCall.Start(new ProgramCall("sh", ["-c", "echo $PATH"], Stream.Null)
        {
            Environment = new Dictionary<string, string>(StringComparer.Ordinal) { ["PATH"] = ".:/usr/bin::/bin" },
            Output = output,
        });

        Assert.Equal("/usr/bin:/bin\n", Encoding.UTF8.GetString(output.ToArray()));
    }
}
