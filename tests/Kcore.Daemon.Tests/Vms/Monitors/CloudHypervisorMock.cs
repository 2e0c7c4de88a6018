using System.Text.Json;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Drivers;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kcore.Daemon.Tests.Vms.Monitors;

/// <summary>
/// Simulates Cloud Hypervisor, which needs KVM. The mock accepts only the options and requests that version 53 documents, depending on the state of the VM. It
/// shows that requests are well formed, but not that a guest boots.
/// </summary>
internal sealed class CloudHypervisorMock : IAsyncDisposable
{
    private static readonly Dictionary<string, string[]> KnownOptions = new(StringComparer.Ordinal)
    {
        ["--api-socket"] = ["path", "fd"],
        ["--cpus"] = ["boot", "max", "topology", "kvm_hyperv", "max_phys_bits", "affinity", "features", "nested"],
        ["--memory"] = ["size", "mergeable", "shared", "hugepages", "hugepage_size", "prefault", "thp"],
        ["--disk"] = ["path", "readonly", "direct", "iommu", "num_queues", "queue_size", "id", "serial", "backing_files", "sparse", "image_type"],
        ["--net"] = ["tap", "ip", "mask", "mac", "host_mac", "mtu", "iommu", "num_queues", "queue_size", "id"],
        ["--serial"] = ["socket", "file", "off", "null", "pty", "tty"],
        ["--console"] = ["off", "null", "pty", "tty", "file"],
        ["--platform"] = ["num_pci_segments", "iommu_segments", "system_serial_number", "system_uuid", "oem_strings"],
        ["--balloon"] = ["size", "deflate_on_oom", "free_page_reporting"],
        ["--firmware"] = [],
        ["--no-shutdown"] = [],
    };

    private readonly WebApplication _server;
    private readonly Dictionary<string, long> _disks = new(StringComparer.Ordinal);
    private int _ignoredPresses;
    private Task _ending = Task.CompletedTask;

    private CloudHypervisorMock(WebApplication server, int ignoredPresses) => (_server, _ignoredPresses) = (server, ignoredPresses);

    /// <summary>Created, Running, Shutdown, Paused or BreakPoint.</summary>
    public string State { get; set; } = "Running";

    public IReadOnlyDictionary<string, long> Disks => _disks;

    /// <param name="ignoredPresses">How often the guest ignores the power button, like a guest that is still booting.</param>
    public static async Task<CloudHypervisorMock> StartAsync(VmCommand command, int ignoredPresses = 0)
    {
        ILookup<string, Dictionary<string, string>> options = Read(command);
        WebApplicationBuilder builder = ApiHost.NewBuilder();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenUnixSocket(options["--api-socket"].Single()["path"]));
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = TimeSpan.FromSeconds(1));
        var mock = new CloudHypervisorMock(builder.Build(), ignoredPresses);
        foreach (Dictionary<string, string> disk in options["--disk"])
        {
            mock._disks.Add(disk["id"], 0);
        }

        mock._server.Run(mock.AnswerAsync);
        await mock._server.StartAsync();
        return mock;
    }

    /// <summary>Parses a command line like the real program, and refuses unknown options.</summary>
    public static ILookup<string, Dictionary<string, string>> Read(VmCommand command)
    {
        List<(string Option, Dictionary<string, string> Values)> read = [];
        string option = "";
        foreach (string argument in command.Arguments)
        {
            if (argument.StartsWith("--", StringComparison.Ordinal))
            {
                option = argument;
                Assert.Contains(option, KnownOptions.Keys);
                continue;
            }

            string[] known = KnownOptions[option];
            var values = Split(argument).Select(part => part.Split('=', 2)).ToDictionary(pair => pair[0], pair => pair[^1].Trim(), StringComparer.Ordinal);
            Assert.True(known.Length == 0 || values.Keys.All(known.Contains), $"{option} {argument}");
            read.Add((option, values));
        }

        return read.ToLookup(entry => entry.Option, entry => entry.Values);
    }

    public async ValueTask DisposeAsync()
    {
        await _ending;
        await _server.DisposeAsync();
    }

    /// <summary>Splits at commas, except inside quotes and brackets. Quotes are removed.</summary>
    private static List<string> Split(string argument)
    {
        List<string> parts = [""];
        bool isQuoted = false;
        int brackets = 0;
        foreach (char c in argument.Trim())
        {
            brackets += c == '[' ? 1 : c == ']' ? -1 : 0;
            if (c == '"')
            {
                isQuoted = !isQuoted;
            }
            else if (c == ',' && !isQuoted && brackets == 0)
            {
                parts.Add("");
            }
            else
            {
                parts[^1] += c;
            }
        }

        Assert.False(isQuoted || brackets != 0, argument);
        return parts;
    }

    private async Task AnswerAsync(HttpContext context)
    {
        (int status, string body) = await HandleAsync(context.Request);
        context.Response.StatusCode = status;
        if (body.Length > 0)
        {
            await context.Response.WriteAsync(body);
        }
    }

    private async Task<(int Status, string Body)> HandleAsync(HttpRequest request)
    {
        // The server of the real program does not support chunked requests.
        Assert.Empty(request.Headers.TransferEncoding.ToArray());
        string body = await new StreamReader(request.Body).ReadToEndAsync();
        string call = $"{request.Method} {request.Path}";
        if (call is not "PUT /api/v1/vm.resize-disk" && body.Length > 0)
        {
            return (400, "no body expected");
        }

        switch (call)
        {
            case "GET /api/v1/vmm.ping":
                return (200, """{"build_version":"v53.0","version":"53.0","pid":1,"features":["kvm"]}""");
            case "GET /api/v1/vm.info":
                return (200, $$"""{"state":"{{State}}","config":{"cpus":{"boot_vcpus":2} },"memory_actual_size":536870912}""");
            case "PUT /api/v1/vm.power-button" when State == "Running":
                // With --no-shutdown, the process stays.
                State = _ignoredPresses-- <= 0 ? "Created" : State;
                return (204, "");
            case "PUT /api/v1/vmm.shutdown":
                End(request);
                return (200, "");
            case "PUT /api/v1/vm.resume" when State == "Paused":
                State = "Running";
                return (204, "");
            case "PUT /api/v1/vm.power-button" or "PUT /api/v1/vm.resume":
                return (405, "[\"Error from API\",\"The VM is not in that state\"]");
            case "PUT /api/v1/vm.resize-disk":
                return Resize(JsonElement.Parse(body));
            default:
                return (404, "");
        }
    }

    private (int Status, string Body) Resize(JsonElement body)
    {
        if (body.EnumerateObject().Any(member => member.Name is not ("id" or "desired_size")))
        {
            return (400, "unknown field");
        }

        string id = body.GetProperty("id").GetString()!;
        if (!_disks.ContainsKey(id))
        {
            return (404, "");
        }

        _disks[id] = body.GetProperty("desired_size").GetInt64();
        return (204, "");
    }

    /// <summary>The process ends shortly after its answer, which also closes its connections.</summary>
    private void End(HttpRequest request) => request.HttpContext.Response.OnCompleted(() =>
    {
        _ending = _server.StopAsync();
        return Task.CompletedTask;
    });
}
