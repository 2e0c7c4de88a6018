using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Seeing;

/// <summary>Runs traces on one node, and real connections to compare them with.</summary>
internal sealed class TraceBench(LanNode asked, ITestOutputHelper output) : IDisposable
{
    public const string Works = "the connection works";

    private static readonly TimeSpan ConnectLimit = TimeSpan.FromSeconds(3);

    private readonly List<Socket> _listeners = [];

    /// <summary>True if a TCP connection from a namespace is established.</summary>
    public static async Task<bool> ConnectsAsync(string netns, IPAddress address, int port)
    {
        using Socket client = Netns.Run(netns, () => new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp));
        using CancellationTokenSource limit = new(ConnectLimit);
        try
        {
            await client.ConnectAsync(address, port, limit.Token);
            return true;
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>The kernel completes connections of both families, although nobody accepts them.</summary>
    public void Listen(string netns, int port)
    {
        Socket listener = Netns.Run(netns, () => new Socket(SocketType.Stream, ProtocolType.Tcp));
        _listeners.Add(listener);
        listener.Bind(new IPEndPoint(IPAddress.IPv6Any, port));
        listener.Listen();
    }

    public async Task RunAsync(string words) => (await asked.KctlAsync(words.Split(' '))).OrThrow();

    public async Task<TraceReport> TraceAsync(string words)
    {
        KctlResult result = await asked.KctlAsync(["trace", .. words.Split(' '), "-o", "json"]);
        Assert.True(result.ExitCode is 0 or 9, result.ToString());
        TraceReport report = result.Read(ApiJson.Default.TraceReport);
        Assert.Equal(report.Verdict.Result == TraceStep.Failed, result.ExitCode == 9);
        return report;
    }

    /// <summary>Waits for a verdict, because a change needs a moment to reach all nodes.</summary>
    public async Task<TraceReport> SaysAsync(string words, string verdict)
    {
        TraceReport? report = null;
        await Until.SeenAsync($"kctl trace {words} says: {verdict}", async () =>
        {
            report = await TraceAsync(words);
            return report.Verdict.Text.Contains(verdict, StringComparison.Ordinal) ? null : Text(report);
        });
        output.WriteLine($"# kctl trace {words}\n{Text(report!)}\n");
        return report!;
    }

    /// <summary>Runs the command that the verdict suggests, and expects that the connection then works.</summary>
    public async Task IsRepairedAsync(string words, string verdict)
    {
        string command = (await SaysAsync(words, verdict)).Verdict.Action!.Command;
        await RunAsync(command["kctl ".Length..].Replace("'", "", StringComparison.Ordinal));
        await SaysAsync(words, Works);
    }

    public static string Text(TraceReport report) =>
        string.Join('\n', report.Steps.Select(step => $"{step.Name,-7}  {step.Result,-7}  {step.Text}  {step.Action}"));

    public void Dispose() => _listeners.ForEach(listener => listener.Dispose());
}
