using System.Text.Json.Serialization;

namespace Kcore.Contracts;

/// <summary>Category of an error. <c>kctl</c> derives its exit code from it, so the meaning of a category never changes.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<ErrorCode>))]
public enum ErrorCode
{
    /// <summary>A bug in Kcore. The client may retry the request.</summary>
    Internal,
    InvalidArgument,
    NotFound,
    AlreadyExists,
    FailedPrecondition,
    ResourceExhausted,
    PermissionDenied,

    /// <summary>The request is valid, but the cluster cannot serve it now, for example because it has no quorum.</summary>
    Unavailable,

    /// <summary>The token or the login link is missing, unknown, revoked or expired.</summary>
    Unauthenticated,
}
