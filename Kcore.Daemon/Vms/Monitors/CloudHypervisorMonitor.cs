using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>Control connection to Cloud Hypervisor, which uses HTTP on a Unix socket.</summary>
internal sealed class CloudHypervisorMonitor : IVmMonitor
{
    /// <summary>Maximum size of an answer in bytes. The answer to vm.info describes every device and usually has about 20 KiB.</summary>
    private const int MaxAnswer = 1024 * 1024;

    /// <summary>The state without a guest: after its shutdown, and for a moment before its boot.</summary>
    private const string NoGuest = "Created";

    /// <summary>Longer than the moment before the boot.</summary>
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(1);

    private readonly string _guestOff;
    private readonly HttpClient _http;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _closing = new();
    private string _version = "Cloud Hypervisor";

    private CloudHypervisorMonitor(string socketPath, Stream idle, TimeProvider time)
    {
        _time = time;
        _guestOff = Path.Combine(Path.GetDirectoryName(socketPath)!, VmSockets.GuestOff);
        _http = new HttpClient(new SocketsHttpHandler { ConnectCallback = async (_, token) => await Host.Current.ConnectAsync(socketPath, token), UseProxy = false })
        {
            BaseAddress = new Uri("http://localhost/api/v1/"),
            MaxResponseContentBufferSize = MaxAnswer,
            Timeout = Timeout.InfiniteTimeSpan,
        };
        Ended = WatchAsync(idle);
    }

    /// <summary>
    /// Always completes with <see cref="GuestEnd.Unknown"/>, because Cloud Hypervisor gives no reason (see <see cref="VmSockets.GuestOff"/>).
    /// </summary>
    public Task<GuestEnd> Ended { get; }

    /// <exception cref="IOException">As <see cref="VmMonitors.ConnectAsync"/>.</exception>
    public static async Task<CloudHypervisorMonitor> ConnectAsync(string socketPath, TimeProvider time, CancellationToken token)
    {
        Stream idle = await VmMonitors.WithinAsync<Stream>(async limited => await Host.Current.ConnectAsync(socketPath, limited), socketPath, time, token);
        var monitor = new CloudHypervisorMonitor(socketPath, idle, time);
        try
        {
            JsonElement ping = await monitor.SendAsync(HttpMethod.Get, "vmm.ping", null, token);
            monitor._version = $"Cloud Hypervisor {Text(ping, "version").TrimStart('v')}";
            return monitor;
        }
        catch
        {
            await monitor.DisposeAsync();
            throw;
        }
    }

    public async Task<GuestReport> ReportAsync(CancellationToken token)
    {
        string state = await StateAsync(token);
        if (state == NoGuest)
        {
            await Task.Delay(Settling, _time, token);
            state = await StateAsync(token);
        }

        return state switch
        {
            NoGuest => new GuestReport(GuestState.Off, null, _version),
            "Running" => new GuestReport(GuestState.Running, null, _version),
            _ => new GuestReport(GuestState.Paused, $"Cloud Hypervisor reports '{state}'", _version),
        };
    }

    public Task<string?> MachineAsync(CancellationToken token) => Task.FromResult<string?>(null);

    public async Task PressPowerButtonAsync(CancellationToken token)
    {
        if ((await ReportAsync(token)).State != GuestState.Off)
        {
            await SendAsync(HttpMethod.Put, "vm.power-button", null, token);
            return;
        }

        Host.Files.Open(_guestOff, OpenMode.Append).Dispose();
        await SendAsync(HttpMethod.Put, "vmm.shutdown", null, token);
    }

    public Task ContinueAsync(CancellationToken token) => SendAsync(HttpMethod.Put, "vm.resume", null, token);

    public Task ResizeDiskAsync(string node, long bytes, CancellationToken token) =>
        SendAsync(HttpMethod.Put, "vm.resize-disk", new JsonObject { ["id"] = CloudHypervisorCommand.DiskId, ["desired_size"] = bytes }, token);

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync();
        await Ended;
        _http.Dispose();
        _closing.Dispose();
    }

    private async Task<string> StateAsync(CancellationToken token) => Text(await SendAsync(HttpMethod.Get, "vm.info", null, token), "state");

    private async Task<JsonElement> SendAsync(HttpMethod method, string command, JsonObject? arguments, CancellationToken token)
    {
        using HttpRequestMessage request = new(method, command);
        if (arguments is not null)
        {
            // Send the length of the body, because the server does not accept chunked bodies.
            request.Content = new StringContent(arguments.ToJsonString(), new MediaTypeHeaderValue("application/json"));
        }

        try
        {
            return await VmMonitors.WithinAsync(
                async limited =>
                {
                    using HttpResponseMessage response = await _http.SendAsync(request, limited);
                    string body = await response.Content.ReadAsStringAsync(limited);
                    return response.IsSuccessStatusCode
                        ? Parse(body)
                        : throw new MonitorRefusedException($"Cloud Hypervisor refused {command}: {(int)response.StatusCode} {body.ReplaceLineEndings(" ").Trim()}".TrimEnd());
                },
                $"Cloud Hypervisor, {command}",
                _time,
                token);
        }
        catch (Exception e) when (e is HttpRequestException or JsonException)
        {
            throw new IOException($"Cloud Hypervisor, {command}: {e.Message}", e);
        }
    }

    /// <summary>Parses an answer. Commands that return no data are answered without a body.</summary>
    private static JsonElement Parse(string body)
    {
        if (body.Length == 0)
        {
            return default;
        }

        using JsonDocument document = JsonDocument.Parse(body);
        return document.RootElement.Clone();
    }

    private static string Text(JsonElement answer, string name) =>
        answer.ValueKind == JsonValueKind.Object && answer.TryGetProperty(name, out JsonElement value) ? value.ToString() : "";

    /// <summary>Waits for the end of the process. This connection carries no data and closes when the process ends.</summary>
    private async Task<GuestEnd> WatchAsync(Stream idle)
    {
        await using (idle)
        {
            try
            {
                _ = await idle.ReadAsync(new byte[1], _closing.Token);
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                // The process was killed, or this object was disposed.
            }

            return GuestEnd.Unknown;
        }
    }
}
