using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Daemon.Catalog;

/// <summary>Creates the refusal of a category from its cause, its remedy if there is one, and its evidence.</summary>
internal static class Errors
{
    public static RefusedException Invalid(string message, Remedy? next, params ImmutableArray<string> details) =>
        new(ErrorCode.InvalidArgument, message, details, next);

    public static RefusedException Invalid(string message, params ImmutableArray<string> details) =>
        new(ErrorCode.InvalidArgument, message, details);

    public static RefusedException NotFound(string message, Remedy? next, params ImmutableArray<string> details) =>
        new(ErrorCode.NotFound, message, details, next);

    public static RefusedException NotFound(string message, params ImmutableArray<string> details) =>
        new(ErrorCode.NotFound, message, details);

    public static RefusedException Exists(string message, Remedy? next, params ImmutableArray<string> details) =>
        new(ErrorCode.AlreadyExists, message, details, next);

    public static RefusedException Exists(string message, params ImmutableArray<string> details) =>
        new(ErrorCode.AlreadyExists, message, details);

    public static RefusedException Precondition(string message, Remedy? next, params ImmutableArray<string> details) =>
        new(ErrorCode.FailedPrecondition, message, details, next);

    public static RefusedException Precondition(string message, params ImmutableArray<string> details) =>
        new(ErrorCode.FailedPrecondition, message, details);

    public static RefusedException Exhausted(string message, Remedy? next, params ImmutableArray<string> details) =>
        new(ErrorCode.ResourceExhausted, message, details, next);

    public static RefusedException Exhausted(string message, params ImmutableArray<string> details) =>
        new(ErrorCode.ResourceExhausted, message, details);

    public static RefusedException Denied(string message, Remedy? next, params ImmutableArray<string> details) =>
        new(ErrorCode.PermissionDenied, message, details, next);

    public static RefusedException Denied(string message, params ImmutableArray<string> details) =>
        new(ErrorCode.PermissionDenied, message, details);

    public static RefusedException Unavailable(string message, Remedy? next, params ImmutableArray<string> details) =>
        new(ErrorCode.Unavailable, message, details, next);

    public static RefusedException Unavailable(string message, params ImmutableArray<string> details) =>
        new(ErrorCode.Unavailable, message, details);
}
