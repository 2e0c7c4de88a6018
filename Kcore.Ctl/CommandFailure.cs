using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl;

/// <summary>A failure with an exit code of its own, or with a suggestion.</summary>
internal sealed class CommandFailure(Problem problem, ExitCode exitCode) : ProblemException(problem, KindOf(exitCode))
{
    public CommandFailure(Problem problem)
        : this(problem, ExitCodes.Of(problem.Code))
    {
    }

    public ExitCode ExitCode { get; } = exitCode;

    /// <summary>True if <see cref="Problem.Next"/> is what the user probably meant, rather than a command that helps.</summary>
    public bool IsSuggestion { get; init; }

    /// <param name="next">The complete command that the user probably meant.</param>
    public static CommandFailure Suggest(string message, Remedy next, params ImmutableArray<string> details) =>
        new(new Problem(ErrorCode.InvalidArgument, message, details, next)) { IsSuggestion = true };

    public override ProblemException With(Problem other) => new CommandFailure(other, ExitCode) { IsSuggestion = IsSuggestion };

    private static FailureKind KindOf(ExitCode code) => code switch
    {
        ExitCode.NotReachable => FailureKind.Unreachable,
        ExitCode.Interrupted => FailureKind.Interrupted,
        _ => FailureKind.Request,
    };
}
