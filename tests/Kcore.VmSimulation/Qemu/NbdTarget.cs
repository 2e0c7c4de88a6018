using Kcore.Daemon.Vms.Copies;
using Kcore.VmSimulation.Machines;

namespace Kcore.VmSimulation.Qemu;

/// <summary>The NBD client of QEMU, to which a mirror writes. It sends one request at a time.</summary>
/// <param name="reconnects">Whether a request waits for a new connection instead of failing.</param>
internal sealed class NbdTarget(SimulatedProcess qemu, string socket, string export, bool reconnects) : IDisposable
{
    private Stream? _server;
    private ulong _cookie = 1UL << 40;

    public long Bytes { get; private set; }

    /// <summary>Set by the forced end of a job. It does not end the wait for a server that is connected.</summary>
    public bool IsCancelled { get; set; }

    public async Task ConnectAsync()
    {
        _server = await qemu.ConnectAsync(socket, CancellationToken.None);
        (Bytes, _) = await CopyProtocol.ChooseAsync(_server, export, CancellationToken.None);
    }

    public async Task<bool> TrySendAsync(CopyCommand command, long at, byte[] data)
    {
        for (int seconds = 1; ; seconds = Math.Min(2 * seconds, 16))
        {
            bool wasConnected = _server is not null;
            try
            {
                await (wasConnected || !reconnects ? Task.CompletedTask : ConnectAsync());
                Stream server = _server ?? throw new IOException("the connection has ended");
                byte[] message = [.. new byte[CopyRequest.HeaderBytes], .. data];
                new CopyRequest(command, 0, ++_cookie, (ulong)at, (uint)data.Length).Write(message);
                await server.WriteAsync(message);
                await server.ReadExactlyAsync(message.AsMemory(0, CopyReply.HeaderBytes));
                return CopyReply.Read(message).Error == 0;
            }
            catch (Exception e) when (e is IOException or InvalidDataException)
            {
                Dispose();
                for (int waited = 0; reconnects && !wasConnected && !IsCancelled && waited < seconds; waited++)
                {
                    await Task.Delay(TimeSpan.FromSeconds(1), qemu);
                }

                if (!reconnects || IsCancelled)
                {
                    return false;
                }
            }
        }
    }

    public void Dispose()
    {
        _server?.Dispose();
        _server = null;
    }
}
