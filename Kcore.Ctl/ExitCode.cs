using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl;

/// <summary>Exit codes of kctl. Scripts rely on them, so a number never changes its meaning.</summary>
internal enum ExitCode
{
    Done = 0,
    Internal = 1,
    Usage = 2,
    NotFound = 3,
    Refused = 4,
    PermissionDenied = 5,
    NotReachable = 6,

    /// <summary>The change was accepted, but a wait for its effect timed out.</summary>
    TimedOut = 7,
    Partial = 8,
    Degraded = 9,
    Differences = 10,

    /// <summary>The cluster cannot serve the request now. The same request may succeed later.</summary>
    Unavailable = 11,
    Interrupted = 130,
}

internal static class ExitCodes
{
    extension(ProblemException failure)
    {
        public ExitCode ExitCode => failure switch
        {
            CommandFailure own => own.ExitCode,
            { Kind: FailureKind.Unreachable } => ExitCode.NotReachable,
            { Kind: FailureKind.Interrupted } => ExitCode.Interrupted,
            _ => Of(failure.Problem.Code),
        };
    }

    public static ExitCode Of(ErrorCode code) => code switch
    {
        ErrorCode.InvalidArgument => ExitCode.Usage,
        ErrorCode.NotFound => ExitCode.NotFound,
        ErrorCode.AlreadyExists or ErrorCode.FailedPrecondition or ErrorCode.ResourceExhausted => ExitCode.Refused,
        ErrorCode.PermissionDenied or ErrorCode.Unauthenticated => ExitCode.PermissionDenied,
        ErrorCode.Unavailable => ExitCode.Unavailable,
        _ => ExitCode.Internal,
    };
}
