using System.Net.Sockets;
using System.Runtime.ExceptionServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>The programs of QEMU that serve disks by NBD. <see cref="HypervisorUser"/> needs access to their files and sockets.</summary>
internal interface IDiskPrograms
{
    /// <summary>Serves a raw file to one client while <paramref name="use"/> runs. The socket may appear a moment after its beginning.</summary>
    /// <exception cref="RefusedException">The program is not installed.</exception>
    /// <exception cref="IOException">As from <paramref name="use"/>, or with the error of the program if that has failed.</exception>
    Task ServeAsync(string disk, string socket, string export, bool isWritable, Func<CancellationToken, Task> use, CancellationToken token);
}

internal sealed class DiskPrograms(LocalNode self, TimeProvider time) : IDiskPrograms
{
    public async Task ServeAsync(string disk, string socket, string export, bool isWritable, Func<CancellationToken, Task> use, CancellationToken token)
    {
        string program = ProgramPath.Find("qemu-nbd") ?? throw Errors.Precondition(
            $"node {self.Name} cannot serve disks of stopped VMs: qemu-nbd is not installed", Remedy.Run("apt-get install qemu-utils"));
        string[] command =
        [
            "env", .. NbdClient.ServerEnvironment.Select(variable => $"{variable.Key}={variable.Value}"),
            program, isWritable ? "--discard=unmap" : "--read-only", "--socket=" + socket, "--export-name=" + export,
            "--description=" + DiskConsistency.Stopped,
            "--image-opts", $"driver=raw,file.driver=file,file.locking=off,file.filename={QemuCommand.Escape(disk)}",
        ];
        IOException? failure = null;
        ProgramEnd end = await ImageProgram.RunAsync(
            HypervisorUser.Find()?.Run("--clear-groups", command) ?? command, Timeout.InfiniteTimeSpan, UseAsync, time, token);
        if (failure is not null)
        {
            ExceptionDispatchInfo.Throw(end.Code == 0 ? failure : new IOException(end.Cause, failure));
        }

        async Task UseAsync(Stream output, TimeLimit silence)
        {
            // The output ends with the program.
            Task ended = output.CopyToAsync(Stream.Null, silence.Token);
            try
            {
                await use(silence.Token);
            }
            catch (IOException e) when (ended.IsCompletedSuccessfully && e.InnerException is SocketException)
            {
                failure = e;
            }
        }
    }
}
