using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Backups;

/// <summary>A further host of a LAN, whose server stores a repository of restic.</summary>
internal abstract class OtherSite(NodeLan lan) : IAsyncDisposable
{
    protected const string Address = "10.77.0.100";

    private string? _namespace;
    private BackgroundProcess? _server;

    public abstract string Repository { get; }

    public string Password { get; } = RandomNumberGenerator.GetHexString(24);

    /// <summary>The credential for S3. Every password file has it, so that restic never asks a metadata service for one.</summary>
    public string SecretKey { get; } = RandomNumberGenerator.GetHexString(24);

    public string PasswordFile => PathOf("password");

    /// <summary>The settings of a node that can reach the repository.</summary>
    public DaemonSettings Settings => VmNodes.BiosSettings with
    {
        Variables = VmNodes.BiosSettings.Variables.Add("PATH", $"{PathOf("bin")}:{Environment.GetEnvironmentVariable("PATH")}").Add("NO_PROXY", Address),
    };

    protected abstract int Port { get; }

    /// <summary>The command line of the server.</summary>
    protected abstract string[] Server { get; }

    /// <summary>Starts the server, and waits until it accepts connections.</summary>
    public async Task StartServerAsync()
    {
        _namespace ??= await lan.AddHostAsync("far", 100);
        _server = BackgroundProcess.Start("ip", ["netns", "exec", _namespace, .. Server], PathOf("server.log"));
        await Until.SeenAsync("the server of the other site listens", async () => Listens(_namespace) ? null : await LogAsync());
    }

    public async ValueTask DisposeAsync() => await StopServerAsync();

    public async Task StopServerAsync()
    {
        await (_server?.DisposeAsync() ?? ValueTask.CompletedTask);
        _server = null;
    }

    protected string PathOf(string name) => Path.Combine(lan.Directory, "far", name);

    /// <summary>Creates the directory of the site, with the password file.</summary>
    protected async Task CreateAsync()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/restic"), "needs the program restic (./dev setup installs it)");
        Directory.CreateDirectory(PathOf("bin"));
        await File.WriteAllLinesAsync(PasswordFile, [Password, "AWS_ACCESS_KEY_ID=kcore", $"AWS_SECRET_ACCESS_KEY={SecretKey}"]);
        File.SetUnixFileMode(PasswordFile, UnixFileMode.UserRead);
    }

    private async Task<string> LogAsync() => (await Command.RunAsync("tail", [PathOf("server.log")])).Stdout;

    private bool Listens(string netns) => Netns.Run(netns, () =>
    {
        using Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Connect(IPAddress.Parse(Address), Port);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    });
}
