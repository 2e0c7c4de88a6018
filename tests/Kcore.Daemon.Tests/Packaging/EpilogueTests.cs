using System.Runtime.InteropServices;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Packaging;

/// <summary>The build refuses the epilogues in which a garbage collection corrupts the stack.</summary>
public sealed class EpilogueTests : IDisposable
{
    private const string Found = "<Search> ends with a jump to itself";

    private readonly string _program = Path.GetTempFileName();

    public void Dispose() => File.Delete(_program);

    [Theory]
    [InlineData("push %rbp; pop %rbp; jmp Search", false, Found)]
    [InlineData("push %rax; .fill 200, 1, 0x90; add $8, %rsp; jmp Search", false, Found)]
    [InlineData("push %rbp; pop %rbp; jmp Search", true, "no methods were found")]
    [InlineData("push %rbp; pop %rbp; jmp _start", false, null)]
    [InlineData("dec %rdi; jmp Search", false, null)]
    public async Task A_method_may_not_jump_to_itself_after_it_has_removed_its_frame(string method, bool isStripped, string? error)
    {
        Assert.SkipUnless(RuntimeInformation.RuntimeIdentifier.EndsWith("-x64", StringComparison.Ordinal), "needs an x86_64 machine");
        (await Command.RunAsync(
            "gcc",
            ["-nostdlib", isStripped ? "-s" : "-g0", "-xassembler", "-", "-o", _program],
            input: $".section __managedcode, \"ax\"; .globl _start; _start: ret; Search: {method}\n")).OrThrow();

        CommandResult check = await Command.RunAsync(Path.Combine(Repository.Root, "packaging", "check-epilogues"), [_program]);

        Assert.Equal(error is null ? 0 : 1, check.ExitCode);
        Assert.Contains(error ?? "", check.Stderr, StringComparison.Ordinal);
    }
}
