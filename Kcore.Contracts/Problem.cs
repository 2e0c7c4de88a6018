using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Body of every error response (media type <c>application/problem+json</c>, RFC 9457, with members specific to Kcore).</summary>
/// <param name="Code">Category of the error.</param>
/// <param name="Message">One sentence that says what is wrong.</param>
/// <param name="Details">The numbers and names that led to the error, and other remedies than <paramref name="Next"/>.</param>
/// <param name="Next">One complete command that helps and can be pasted into a shell. Null if there is none.</param>
public sealed record Problem(ErrorCode Code, string Message, ImmutableArray<string> Details, string? Next)
{
    public const string MediaType = "application/problem+json";

    /// <summary>A detail of a refusal whose cause ends by itself. Clients recognise it by this text, which older nodes send too.</summary>
    public const string Temporary = "the command can be repeated afterwards";

    /// <summary>The operation that does the same as <see cref="Next"/>. Null if there is none, and in answers to kctl and to other nodes.</summary>
    public FindingAction? Action { get; init; }

    /// <summary>Returns the problem with the URLs of its message and its details as <see cref="ShownUrl"/> shows them.</summary>
    public Problem Shown() => this with
    {
        Message = ShownUrl.Of(Message),
        Details = Details.IsDefaultOrEmpty ? [] : [.. Details.Select(detail => ShownUrl.Of(detail))],
    };

    /// <summary>The HTTP status code for a category.</summary>
    public static int StatusOf(ErrorCode code) => code switch
    {
        ErrorCode.InvalidArgument => 400,
        ErrorCode.Unauthenticated => 401,
        ErrorCode.PermissionDenied => 403,
        ErrorCode.NotFound => 404,
        ErrorCode.AlreadyExists => 409,
        ErrorCode.FailedPrecondition => 412,
        ErrorCode.ResourceExhausted => 429,
        ErrorCode.Unavailable => 503,
        _ => 500,
    };
}
