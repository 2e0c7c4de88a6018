using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Cni;

/// <summary>An error with a code of the CNI specification (section "Error").</summary>
internal sealed class CniError(int code, string message, string details = "") : Exception(message)
{
    public const int IncompatibleVersion = 1;
    public const int UnsupportedField = 2;
    public const int InvalidEnvironment = 4;
    public const int UnreadableInput = 6;
    public const int InvalidConfiguration = 7;
    public const int TryAgainLater = 11;
    public const int NotAvailable = 50;

    /// <summary>Codes from 100 on belong to the plugin. The exit code of kctl is added.</summary>
    private const int Own = 100;

    public int Code { get; } = code;

    public string Details { get; } = details;

    public static CniError Of(ProblemException failure) => new(
        failure switch
        {
            { ExitCode: ExitCode.NotReachable or ExitCode.Unavailable } => TryAgainLater,
            { Problem.Code: ErrorCode.InvalidArgument or ErrorCode.NotFound } => InvalidConfiguration,
            _ => Own + (int)failure.ExitCode,
        },
        failure.Problem.Message,
        string.Join("; ", failure.Problem.Details.Append(failure.Problem.Remedy?.ToString()).OfType<string>()));
}
