using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;

namespace Kcore.Client;

/// <summary>
/// The API of the daemon, with one method for each route that a program calls. A method has the name of its operation in
/// <c>/v1/openapi.json</c>, which describes it. All methods block, and throw a <see cref="ProblemException"/> if the daemon refuses or
/// does not answer.
/// </summary>
/// <param name="token">Ends every request with an <see cref="OperationCanceledException"/>.</param>
public sealed partial class KcoreClient(ApiEndpoint endpoint, CancellationToken token)
{
    /// <summary>Maximum time between two lines of progress. There is none while a guest shuts down, or while a disk is flushed.</summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromMinutes(5, seconds: StopVmRequest.LongestSeconds);

    /// <summary>For a program that passes on the requests of others.</summary>
    public ApiConnection Connection { get; } = new(endpoint, token);

    /// <summary>Timeout for read requests. The daemon answers them from its own replica, so a longer silence means that it hangs.</summary>
    public TimeSpan ReadTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Timeout for changes, which may have to wait for a quorum or for the kernel.</summary>
    public TimeSpan WriteTimeout { get; init; } = TimeSpan.FromSeconds(60);

    private static ApiJson Json => Replies.Json;

    /// <summary>Returns a client that waits at most this long for each answer.</summary>
    public KcoreClient Within(TimeSpan limit) => new(endpoint, token) { ReadTimeout = limit, WriteTimeout = limit };

    /// <summary>Returns a client that removes what a job has begun, also after the job was cancelled.</summary>
    public KcoreClient ForCleanUp() => new(endpoint, CancellationToken.None) { WriteTimeout = WriteTimeout };

    private static byte[] Body<T>(T request, JsonTypeInfo<T> type) => JsonSerializer.SerializeToUtf8Bytes(request, type);

    /// <exception cref="ProblemException">The line has a problem.</exception>
    private static Reply<VmProgress> ProgressOf(byte[] line) => Reply.Of(line, Json.VmProgress) switch
    {
        { Value.Problem: { } problem } => throw new ProblemException(problem with { Details = problem.Details.OrEmpty() }),
        var step => step,
    };

    private byte[] Get(string path) => Connection.Exchange(HttpMethod.Get, path, null, ReadTimeout);

    private Reply<T> Get<T>(string path, JsonTypeInfo<T> answer) => Reply.Of(Get(path), answer);

    private Reply<ImmutableArray<T>> List<T>(string path, JsonTypeInfo<ImmutableArray<T>> answer)
        where T : class => Reply.OfList(Get(path), answer);

    private Reply<T> Post<T>(string path, byte[] body, JsonTypeInfo<T> answer) =>
        Reply.Of(Connection.Exchange(HttpMethod.Post, path, body, WriteTimeout), answer);

    private Reply<ChangeReceipt> Post(string path, byte[] body) => Post(path, body, Json.ChangeReceipt);

    private Reply<T> Patch<T>(string path, byte[] body, JsonTypeInfo<T> answer) =>
        Reply.Of(Connection.Exchange(HttpMethod.Patch, path, body, WriteTimeout), answer);

    private Reply<T> Delete<T>(string path, JsonTypeInfo<T> answer) => Reply.Of(Connection.Exchange(HttpMethod.Delete, path, null, WriteTimeout), answer);

    private Reply<ChangeReceipt> Delete(string path) => Delete(path, Json.ChangeReceipt);

    /// <summary>Sends a request whose answer has lines of progress.</summary>
    /// <returns>The line with the result.</returns>
    private Reply<VmProgress> Follow(string path, byte[] body, Action<VmProgress>? onProgress)
    {
        Reply<VmProgress>? result = null;
        Connection.Lines(HttpMethod.Post, path, body, SilenceMax, line =>
        {
            Reply<VmProgress> step = ProgressOf(line);
            if (step.Value is { Vm: null, Image: null, Snapshot: null, Disk: null, Upload: null, Deleted: null })
            {
                onProgress?.Invoke(step.Value);
            }
            else
            {
                result = step;
            }
        });
        return result ?? throw ProblemException.WentAway();
    }

    private Reply<VmReceipt> FollowVm(string path, byte[] body, Action<VmProgress>? onProgress) => Follow(path, body, onProgress).Member("vm", Json.VmReceipt);

    private TimeSpan TimeoutOf(bool isEndless) => isEndless ? Timeout.InfiniteTimeSpan : ReadTimeout;
}
