using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Kcore.Contracts;

/// <summary>Body of every error response (media type <c>application/problem+json</c>, RFC 9457, with members specific to Kcore).</summary>
/// <param name="Code">Category of the error.</param>
/// <param name="Message">One sentence that says what is wrong.</param>
/// <param name="Details">The numbers and names that led to the error, and other remedies than <paramref name="Remedy"/>.</param>
public sealed record Problem(ErrorCode Code, string Message, ImmutableArray<string> Details, [property: JsonIgnore] Remedy? Remedy)
{
    public const string MediaType = "application/problem+json";

#pragma warning disable CA1720 // The member "object" has this name in JSON.
    [JsonConstructor]
    public Problem(
        ErrorCode code, string message, ImmutableArray<string> details, string? next,
        Remedy? action, string? reason, string? @object, string? retry)
        : this(code, message, details, action)
    {
        Remedy ??= next is null ? null : Remedy.Run(next);
        (Reason, Object, Retry) = (reason, @object, retry ?? Retry);
    }

    /// <summary>One complete command that helps and can be pasted into a shell. Null if there is none.</summary>
    public string? Next => Remedy?.Command;

    /// <summary>Null if <see cref="Next"/> says everything.</summary>
    public Remedy? Action => Remedy is { Arguments: not null } or { Declares: true } or { Condition: not null } ? Remedy : null;

    /// <summary>One of <see cref="Reasons"/>. Null if programs need to know only the code.</summary>
    public string? Reason { get; init; }

    /// <summary>What the problem is about, such as <c>network/private</c>, if the request leaves that open.</summary>
    public string? Object { get; init; }
#pragma warning restore CA1720

    /// <summary>One of <see cref="Retries"/>.</summary>
    public string Retry { get; init; } = Code is ErrorCode.Unavailable or ErrorCode.Internal ? Retries.Unknown : Retries.No;

    /// <summary>The request has not reached the node that can serve it.</summary>
    public static Problem Undelivered(string cause, Remedy? next = null, params ImmutableArray<string> details) =>
        new(ErrorCode.Unavailable, $"{cause}; nothing was changed", details, next) { Reason = Reasons.Undelivered, Retry = Retries.Safe };

    /// <summary>A VM is occupied with work that ends by itself.</summary>
    public static Problem Busy(string vm, string message, Remedy next) =>
        new(ErrorCode.FailedPrecondition, message, ["the command can be repeated afterwards"], next)
        {
            Reason = Reasons.Busy,
            Object = $"vm/{vm}",
            Retry = Retries.Safe,
        };

    /// <summary>Returns the problem of one request as that of a job, whose earlier requests may have changed something.</summary>
    public Problem OfJob() => Retry == Retries.Safe ? this with { Reason = null, Retry = Retries.Unknown } : this;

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

/// <summary>The causes at which a program branches. They are texts, so that a client can read those of a later version.</summary>
public static class Reasons
{
    public const string Undelivered = "undelivered", Busy = "busy", NoSuchRoute = "no-such-route", OlderNode = "older-node";

    /// <summary>A user has cancelled the migration.</summary>
    public const string Cancelled = "cancelled";

    /// <summary>The user may not open the Unix socket. Only clients create this reason.</summary>
    public const string NeedsRoot = "needs-root";

    /// <summary>Refusals of a login with a second factor.</summary>
    public const string TotpRequired = "totp-required", TooManyCodes = "too-many-codes";

    /// <summary>The cluster requires a second factor, and the user has none.</summary>
    public const string TotpNotSetUp = "totp-not-set-up";
}

/// <summary>Whether a client may send the same request again.</summary>
public static class Retries
{
    /// <summary>The request fails again until somebody removes the cause.</summary>
    public const string No = "no";

    /// <summary>A repetition does nothing twice, and the cause can end by itself.</summary>
    public const string Safe = "safe";

    /// <summary>The request may have had an effect.</summary>
    public const string Unknown = "unknown";
}
