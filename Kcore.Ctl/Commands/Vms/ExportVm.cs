using System.CommandLine;
using System.Net.Sockets;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Transfers;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Ctl.Commands.Vms;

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
                throw CommandFailure.Invalid(
                    $"the ending of '{Path.GetFileName(path)}' names no known format",
                    Remedy.Run($"kctl export vm {vm} {Path.GetFileNameWithoutExtension(path)}.qcow2"),
                    $"known: {string.Join(", ", _formats.Keys)}");
            }

            string[] disks = [NbdClient.BootDisk, .. RemoteDisk.FurtherOf(session.Client, vm).Select(d => d.Name!)];
            string[] files = [.. disks.Select(d => d == NbdClient.BootDisk ? path : $"{Path.ChangeExtension(path, null)}-{d}{Path.GetExtension(path)}")];
            if (Array.Find(files, Path.Exists) is { } taken)
            {
                throw CommandFailure.Invalid(
                    $"{taken} exists already", Remedy.Run($"kctl export vm {vm} {Path.GetFileNameWithoutExtension(path)}-2.qcow2"));
            }

            LocalJob.Run(session, context => Export(session, context, vm, disks, files, format));
            session.Out.WriteLine(Printable.Of($"exported VM '{vm}' to {string.Join(", ", files)}"));
        });
    }

    /// <param name="disks">The names of all disks.</param>
    /// <param name="files">A new file for each disk.</param>
    private static void Export(Session session, TransferContext context, string vm, string[] disks, string[] files, string format)
    {
        // Another file may have any fixed name, for example that of a second export to the same path.
        string[] unfinished = [.. files.Select(f => $"{f}.{Guid.NewGuid():n}.part")];
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kctl-");
        try
        {
            Array.ForEach(unfinished, file => PrivateFiles.Create(file).Dispose());
            string socket = Path.Combine(directory.FullName, "disk");
            RemoteDisk.AtOnce(context, new DiskRead(vm), disks[1..], (name, read) =>
            {
                using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                File.Delete(socket);
                listener.Bind(new UnixDomainSocketEndPoint(socket));
                listener.Listen(1);
                RemoteDisk.Open(context, read, disk =>
                {
                    Task relay = RelayAsync(listener, disk);
                    string source = $"nbd+unix:///{NbdClient.ExportOf(name)}?socket={socket}";
                    int code = session.Surroundings.Run(new ProgramCall(
                        "qemu-img",
                        ["convert", .. session.Surroundings.IsErrorTerminal ? (string[])["-p"] : [], "-f", "raw", "-O", format, source, unfinished[Array.IndexOf(disks, name)]],
                        Stream.Null));
                    if (code != 0)
                    {
                        throw new CommandFailure(new Problem(
                            ErrorCode.FailedPrecondition, $"the disk of VM '{vm}' was not copied: qemu-img ended with {code}", [],
                            Remedy.ShowVm(vm)));
                    }
                });
            });
            foreach ((string from, string to) in unfinished.Zip(files))
            {
                using SafeFileHandle written = File.OpenHandle(from, FileMode.Open, FileAccess.ReadWrite);
                FileSync.Flush(written);
                File.Move(from, to);
            }
        }
        finally
        {
            Array.ForEach(unfinished, File.Delete);
            directory.Delete(recursive: true);
        }
    }

    /// <summary>Connects qemu-img with the daemon.</summary>
    private static async Task RelayAsync(Socket listener, Stream disk)
    {
        await using var program = new NetworkStream(await listener.AcceptAsync(), ownsSocket: true);
        await Task.WhenAny(disk.CopyToAsync(program), program.CopyToAsync(disk));
    }
}
