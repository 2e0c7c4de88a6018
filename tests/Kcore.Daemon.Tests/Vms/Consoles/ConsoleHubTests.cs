using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Vms.Consoles;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Vms.Consoles;

/// <summary>Tests the hub with a simulated socket of a hypervisor, which accepts one client at a time.</summary>
public sealed class ConsoleHubTests : IAsyncLifetime
{
    private const string Vm = "web-01";

    private static readonly TimeSpan Timeout = Until.Timeout;

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-console-").FullName;
    private readonly ConsoleHub _hub = new(TimeProvider.System, NullLogger.Instance);
    private readonly List<IDisposable> _owned = [];
    private Socket _listening = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);

    private string SocketPath => Path.Combine(_directory, "console");

    private string LogPath => Path.Combine(_directory, "console.log");

    public ValueTask InitializeAsync()
    {
        Listen();
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await _hub.DisposeAsync();
        _listening.Dispose();
        _owned.ForEach(o => o.Dispose());
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task All_users_see_the_output_and_each_of_them_types()
    {
        using Socket guest = await StartAsync(writesLog: true);
        await using var one = new User(Line());
        await using var two = new User(Line());

        await guest.SendAsync("login: "u8.ToArray());
        await one.SeesAsync("login: ");
        await two.SeesAsync("login: ");
        await two.Typed.WriteAsync("joe\n"u8.ToArray());

        Assert.Equal("joe\n", await ReadAsync(guest, 4));
    }

    [Fact]
    public async Task Who_comes_later_gets_the_last_output_first()
    {
        await File.WriteAllTextAsync(LogPath, "booted before the daemon started\n");
        using Socket guest = await StartAsync(writesLog: false);
        await using var early = new User(Line());
        await guest.SendAsync("login: "u8.ToArray());
        await early.SeesAsync("booted before the daemon started\nlogin: ");

        await using var late = new User(Line());

        await late.SeesAsync("booted before the daemon started\nlogin: ");
    }

    [Fact]
    public async Task Who_reads_too_slowly_is_dropped_and_the_others_see_everything()
    {
        using Socket guest = await StartAsync(writesLog: true);
        await using var slow = new User(Line(), takes: 1);
        await using var quick = new User(Line());
        byte[] flood = new byte[64 * 1024];
        flood.AsSpan().Fill((byte)'x');
        for (int sent = 0; sent < 4 * ConsoleClient.WaitingMaxBytes; sent += flood.Length)
        {
            await guest.SendAsync(flood);
            await quick.SeesAsync(sent + flood.Length);
        }

        await slow.Served.WaitAsync(Timeout);
        Assert.False(quick.Served.IsCompleted);
    }

    [Fact]
    public async Task A_restarted_hypervisor_is_found_again_and_its_first_lines_are_shown()
    {
        Socket guest = await StartAsync(writesLog: false);
        await using var user = new User(Line());

        // The hub reads the log once after connecting, and would show a line twice that is logged before that.
        await guest.SendAsync("> "u8.ToArray());
        await user.SeesAsync("> ");
        await File.WriteAllTextAsync(LogPath, "first boot\n");
        await guest.SendAsync("first boot\n"u8.ToArray());
        await user.SeesAsync("> first boot\n");

        _listening.Dispose();
        guest.Dispose();
        await Task.Delay(50);
        await File.AppendAllTextAsync(LogPath, "second boot\n");
        Listen();
        using Socket again = await _listening.AcceptAsync().WaitAsync(Timeout);
        await again.SendAsync("login: "u8.ToArray());

        await user.SeesAsync("> first boot\nsecond boot\nlogin: ");
    }

    [Fact]
    public async Task The_last_output_of_a_vm_that_ends_is_delivered_before_its_users_leave()
    {
        Socket guest = await StartAsync(writesLog: true);
        await using var user = new User(Line());
        await guest.SendAsync("reboot: Power down\n"u8.ToArray());
        guest.Dispose();

        _hub.Forget(Vm);

        await user.Served.WaitAsync(Timeout);
        await user.SeesAsync("reboot: Power down\n");
        Assert.Null(_hub.Find(Vm));
        Assert.Equal("reboot: Power down\n", await File.ReadAllTextAsync(LogPath));
    }

    [Fact]
    public async Task A_large_log_is_copied_and_cut_off_under_its_writer()
    {
        await using var hypervisor = new FileStream(LogPath, FileMode.Append, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
        await hypervisor.WriteAsync(new byte[ConsoleLog.MaxBytes + 1]);
        using Socket guest = await StartAsync(writesLog: false);
        await guest.SendAsync("x"u8.ToArray());

        await Until.SeenAsync(Timeout, "the log was rotated", () => Task.FromResult(new FileInfo(LogPath).Length == 0 ? null : "a long log"));

        Assert.Equal(ConsoleLog.MaxBytes + 1, new FileInfo(LogPath + ".1").Length);
    }

    [Fact]
    public async Task A_link_in_place_of_the_log_is_neither_read_nor_written()
    {
        string secret = Path.Combine(_directory, "secret");
        await File.WriteAllTextAsync(secret, "of the host");
        File.CreateSymbolicLink(LogPath, secret);
        using Socket guest = await StartAsync(writesLog: true);
        await guest.SendAsync("login: "u8.ToArray());
        await using var user = new User(Line());

        await user.SeesAsync("login: ");

        Assert.Equal("of the host", await File.ReadAllTextAsync(secret));
        Assert.Throws<IOException>(() => new ConsoleLog(LogPath).OpenCurrent());
    }

    private ConsoleConnection Line() => Assert.IsType<ConsoleConnection>(_hub.Find(Vm));

    private void Listen()
    {
        File.Delete(SocketPath);
        _listening = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        _listening.Bind(new UnixDomainSocketEndPoint(SocketPath));
        _listening.Listen(1);
    }

    private async Task<Socket> StartAsync(bool writesLog)
    {
        _hub.Watch(Vm, SocketPath, LogPath, writesLog);
        _hub.Watch(Vm, SocketPath, LogPath, writesLog);
        Socket guest = await _listening.AcceptAsync().WaitAsync(Timeout);
        _owned.Add(guest);
        return guest;
    }

    private static async Task<string> ReadAsync(Socket socket, int bytes)
    {
        using var stream = new NetworkStream(socket);
        byte[] read = new byte[bytes];
        await stream.ReadExactlyAsync(read).AsTask().WaitAsync(Timeout);
        return Encoding.UTF8.GetString(read);
    }

    /// <summary>A user of a console, connected by a pair of sockets.</summary>
    private sealed class User : IAsyncDisposable
    {
        private const int PieceBytes = 64 * 1024;

        private readonly Socket _server;
        private readonly ConsoleClient _client;
        private readonly MemoryStream _seen = new();
        private readonly Task _reading;

        /// <param name="takes">The number of bytes to read, or null to read everything.</param>
        public User(ConsoleConnection line, int? takes = null)
        {
            using var door = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            door.Bind(new System.Net.IPEndPoint(System.Net.IPAddress.Loopback, 0));
            door.Listen(1);
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            if (takes is not null)
            {
                // Otherwise the kernel would buffer megabytes for a user who reads nothing.
                socket.ReceiveBufferSize = PieceBytes;
            }

            socket.Connect(door.LocalEndPoint!);
            _server = door.Accept();
            _server.SendBufferSize = PieceBytes;
            Typed = new NetworkStream(socket, ownsSocket: true);
            _client = line.Attach();
            Served = _client.ServeAsync(new NetworkStream(_server), CancellationToken.None);
            _reading = ReadAsync(takes);
        }

        public NetworkStream Typed { get; }

        public Task Served { get; }

        public Task SeesAsync(string text) => Until.SeenAsync(Timeout, $"the user sees '{text}'", () =>
        {
            lock (_seen)
            {
                string seen = Encoding.UTF8.GetString(_seen.ToArray());
                return Task.FromResult(seen == text ? null : seen);
            }
        });

        public Task SeesAsync(int bytes) => Until.SeenAsync(Timeout, $"the user sees {bytes} bytes", () =>
        {
            lock (_seen)
            {
                return Task.FromResult(_seen.Length == bytes ? null : $"{_seen.Length} bytes");
            }
        });

        public async ValueTask DisposeAsync()
        {
            await Typed.DisposeAsync();
            await Served.WaitAsync(Timeout);
            await _reading.WaitAsync(Timeout);
            _client.Dispose();
            _server.Dispose();
        }

        private async Task ReadAsync(int? takes)
        {
            byte[] piece = new byte[PieceBytes];
            try
            {
                for (int left = takes ?? int.MaxValue; left > 0;)
                {
                    int read = await Typed.ReadAsync(piece.AsMemory(0, Math.Min(left, piece.Length)));
                    if (read == 0)
                    {
                        return;
                    }

                    left -= read;
                    lock (_seen)
                    {
                        _seen.Write(piece, 0, read);
                    }
                }
            }
            catch (Exception e) when (e is IOException or ObjectDisposedException)
            {
                // The user has disconnected.
            }
        }
    }
}
