using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Client;

/// <summary>Tells a caller with several requests whether the next one is worth trying.</summary>
public enum FailureKind
{
    /// <summary>Only this request has failed.</summary>
    Request,

    /// <summary>No daemon answers.</summary>
    Unreachable,

    /// <summary>The caller has cancelled a request whose work goes on.</summary>
    Interrupted,
}

/// <summary>A request or a job has failed. The problem is written for the user.</summary>
public class ProblemException(Problem problem, FailureKind kind = FailureKind.Request) : Exception(ShownUrl.Of(problem.Message))
{
    public Problem Problem { get; } = problem.Shown();

    public FailureKind Kind { get; } = kind;

    /// <summary>A wrong word that the user has given, and the one that was probably meant.</summary>
    public (string Word, string Better)? Replacement { get; init; }

    /// <summary>Whether the request is wrong or conflicts with the state of the cluster, so that a retry would not help.</summary>
    public bool IsRefusal => Problem.Code
        is ErrorCode.InvalidArgument or ErrorCode.NotFound or ErrorCode.AlreadyExists or ErrorCode.FailedPrecondition or ErrorCode.ResourceExhausted;

    public static ProblemException Invalid(string message, Remedy? next = null, params ImmutableArray<string> details) =>
        new(new Problem(ErrorCode.InvalidArgument, message, details, next));

    /// <summary>One word of a command is invalid. kctl shows the command with another word in its place.</summary>
    /// <param name="word">The word as the user typed it.</param>
    public static ProblemException Instead(string message, string word, string better, params ImmutableArray<string> details) =>
        new(new Problem(ErrorCode.InvalidArgument, message, details, null)) { Replacement = (word, better) };

    /// <summary>The reply of the daemon is malformed, which is a bug in the client or in kcored.</summary>
    public static ProblemException BadReply(string message, params ImmutableArray<string> details) => new(new Problem(
        ErrorCode.Internal, message, [.. details, "kctl and kcored may have different versions", "journalctl -u kcored can show more"],
        Remedy.Run("kctl version")));

    /// <summary>The daemon was killed or restarted during the request. It is unknown whether the change was made.</summary>
    public static ProblemException WentAway() => new(
        new Problem(
            ErrorCode.Unavailable,
            "kcored went away before it had answered: whether the change stands is not known",
            ["the command can be repeated: nothing is done twice"],
            null),
        FailureKind.Unreachable);

    /// <param name="state">What becomes of the work.</param>
    /// <param name="next">A command that shows this state.</param>
    public static ProblemException Interrupted(string state, Remedy next) =>
        new(new Problem(ErrorCode.Unavailable, $"interrupted; {state}", [], next), FailureKind.Interrupted);

    /// <summary>Returns a failure of the same kind with another text.</summary>
    public virtual ProblemException With(Problem other) => new(other, Kind);
}
