using System.Collections.Immutable;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Ctl.Commands;

namespace Kcore.Ctl.Backups;

/// <summary>A qcow2 file of this host, which qemu-nbd serves until the object is disposed.</summary>
internal sealed class LocalDisk : IDisposable
{
    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly NetworkStream _stream;

    /// <exception cref="IOException">The program cannot open the file.</exception>
    public LocalDisk(Session session, string path, bool isWritable)
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kctl-");
        try
        {
            string place = Path.Combine(directory.FullName, "disk");
            Run(session, "qemu-nbd", ["--fork", "--format=qcow2", isWritable ? "--discard=unmap" : "--read-only", "--export-name=disk", $"--socket={place}", path]);
            _socket.Connect(new UnixDomainSocketEndPoint(place));
            _stream = new NetworkStream(_socket, ownsSocket: true);
            Nbd = new NbdClient(_stream, "disk");
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    public NbdClient Nbd { get; }

    /// <exception cref="IOException">The program has failed.</exception>
    public static void Run(Session session, string program, ImmutableArray<string> arguments)
    {
        if (session.Surroundings.Run(new ProgramCall(program, arguments, Stream.Null)) is not 0 and var code)
        {
            throw new IOException($"{program} ended with {code}");
        }
    }

    /// <summary>Makes a file durable that a program has written.</summary>
    /// <exception cref="IOException">The file has not reached its disk.</exception>
    public static void Flush(string path)
    {
        // On NFS, an exclusive lock would conflict with the locks of a qemu-nbd that is still ending.
        using var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        FileSync.Flush(file);
    }

    public void Dispose() => _stream.Dispose();
}
