using Kcore.Contracts;
using Kcore.Daemon.Tasks;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>A request as its handler sees it. Its role and its query are checked already.</summary>
internal sealed class ApiCall(HttpContext http)
{
    public HttpContext Http => http;

    /// <summary>Cancelled when the client has left, or the daemon stops.</summary>
    public CancellationToken Token => http.RequestAborted;

    public ApiCaller? Caller => ApiCaller.Of(http);

    public IQueryCollection Query => http.Request.Query;

    /// <summary>The part <c>{name}</c> of the path.</summary>
    public string Name => Value("name");

    public string Value(string part) => ApiMessage.Value(http, part);

    /// <returns>Null if the query lacks the parameter, or if it is empty.</returns>
    public string? Text(string parameter) => Query[parameter] is [{ Length: > 0 } text] ? text : null;

    /// <inheritdoc cref="ApiQuery.Flag"/>
    public bool Flag(string name, bool usual = false) => http.Flag(name, usual);

    public Task<byte[]> BytesAsync() => ApiMessage.BytesAsync(http);

    public Task ReplyAsync<T>(T answer) => ApiMessage.Reply(http, answer, ApiMessage.JsonOf<T>());

    /// <inheritdoc cref="ProgressLines.FollowAsync"/>
    public Task FollowAsync(DaemonTask task) => ProgressLines.FollowAsync(http, task);

    /// <inheritdoc cref="ApiMessage.UpgradeAsync"/>
    public Task<Stream> SwitchToAsync(string protocol, Remedy? next = null) => ApiMessage.UpgradeAsync(http, protocol, next);
}
