using System.CommandLine;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary>The command <c>kctl export vm</c>. It writes the file itself, so that the permissions of the user apply.</summary>
internal static class ExportVm
{
    private static readonly Dictionary<string, string> _formats = new(StringComparer.OrdinalIgnoreCase)
    {
        [".qcow2"] = "qcow2",
        [".raw"] = "raw",
        [".img"] = "raw",
        [".vmdk"] = "vmdk",
        [".vdi"] = "vdi",
        [".vhdx"] = "vhdx",
    };

    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the VM, or one of its snapshots as VM/SNAPSHOT");
        Argument<string?> file = new("FILE") { Arity = ArgumentArity.ZeroOrOne, Description = $"the new file; its ending names the format: {string.Join(", ", _formats.Keys)}" };
        var command = new CommandWithExamples(
            "vm",
            "Copy the present disks of a VM to files on this host. The VM keeps running.",
            "kctl export vm web-01 web-01.qcow2",
            "kctl export vm web-01/before-upgrade web-01.qcow2") { name, file };
        return command.Does(open, (parsed, session) =>
        {
            string vm = parsed.Required(name), path = Path.GetFullPath(parsed.Required(file));
            if (!_formats.TryGetValue(Path.GetExtension(path), out string? format))
            {
                throw CommandFailure.Invalid($"the ending of '{Path.GetFileName(path)}' names no known format", $"kctl export vm {vm} {Path.GetFileNameWithoutExtension(path)}.qcow2", $"known: {string.Join(", ", _formats.Keys)}");
            }

            string[] disks = [NbdClient.BootDisk, .. RemoteDisk.FurtherOf(session, vm).Select(d => d.Name!)];
            string[] files = [.. disks.Select(d => d == NbdClient.BootDisk ? path : $"{Path.ChangeExtension(path, null)}-{d}{Path.GetExtension(path)}")];
            if (Array.Find(files, Path.Exists) is { } taken)
            {
                throw CommandFailure.Invalid($"{taken} exists already", $"kctl export vm {vm} {Path.GetFileNameWithoutExtension(path)}-2.qcow2");
            }

            Export(session, vm, disks, files, format);
        });
    }

    /// <param name="disks">The names of all disks.</param>
    /// <param name="files">A new file for each disk.</param>
    private static void Export(Session session, string vm, string[] disks, string[] files, string format)
    {
        // Another file may have any fixed name, for example that of a second export to the same path.
        string[] unfinished = [.. files.Select(f => $"{f}.{Guid.NewGuid():n}.part")];
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kctl-");
        try
        {
            Array.ForEach(unfinished, file => PrivateFiles.Create(file).Dispose());
            string socket = Path.Combine(directory.FullName, "disk");
            RemoteDisk.AtOnce(session, Paths.VmOrSnapshot(vm) + Routes.Disk, disks[1..], (name, path) =>
            {
                using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                File.Delete(socket);
                listener.Bind(new UnixDomainSocketEndPoint(socket));
                listener.Listen(1);
                RemoteDisk.Open(session, path, disk =>
                {
                    Task relay = RelayAsync(listener, disk);
                    string source = $"nbd+unix:///{NbdClient.ExportOf(name)}?socket={socket}";
                    int code = session.Surroundings.Run(new ProgramCall(
                        "qemu-img",
                        ["convert", .. session.Surroundings.IsErrorTerminal ? (string[])["-p"] : [], "-f", "raw", "-O", format, source, unfinished[Array.IndexOf(disks, name)]],
                        Stream.Null));
                    if (code != 0)
                    {
                        throw new CommandFailure(new Problem(ErrorCode.FailedPrecondition, $"the disk of VM '{vm}' was not copied: qemu-img ended with {code}", [], $"kctl describe vm {vm}"));
                    }
                });
            });
            foreach ((string from, string to) in unfinished.Zip(files))
            {
                LocalDisk.Flush(from);
                File.Move(from, to);
            }
        }
        finally
        {
            Array.ForEach(unfinished, File.Delete);
            directory.Delete(recursive: true);
        }

        session.Out.WriteLine(Printable.Of($"exported VM '{vm}' to {string.Join(", ", files)}"));
    }

    /// <summary>Connects qemu-img with the daemon.</summary>
    private static async Task RelayAsync(Socket listener, Socket disk)
    {
        using Socket program = await listener.AcceptAsync();
        await Task.WhenAny(CopyAsync(disk, program), CopyAsync(program, disk));
    }

    private static async Task CopyAsync(Socket from, Socket to)
    {
        byte[] piece = new byte[64 * 1024];
        while (await from.ReceiveAsync(piece) is > 0 and var read)
        {
            for (int sent = 0; sent < read;)
            {
                sent += await to.SendAsync(piece.AsMemory(sent, read - sent));
            }
        }
    }
}
