using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;
using Kcore.Ctl.Manifests;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary>The command <c>kctl restore vm</c>.</summary>
internal static class RestoreVm
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string[]> names = new("NAME") { Arity = ArgumentArity.ZeroOrMore, Description = "names of the VMs in the backup" };
        var all = new Option<bool>("--all") { Description = "all VMs of the directory" };
        var from = new Option<string?>("--from") { Description = "directory of the backups, or the file of one backup (required)", HelpName = "PATH" };
        var other = new Option<string?>("--as") { Description = "restore a copy with this name; it gets other addresses and its own identity", HelpName = "NEW" };
        var command = new CommandWithExamples(
            "vm",
            "Create VMs from backups on this node, and their networks if they are missing.",
            "kctl restore vm web-01 --from /mnt/backup",
            "kctl restore vm web-01 --from /mnt/backup --as web-01-test",
            "kctl restore vm --all --from /mnt/backup") { names, all, from, other };
        return command.Does(open, (parsed, session) =>
        {
            string path = Path.GetFullPath(parsed.Required(from));
            string[] wanted = parsed.GetValue(all) ? BackupFolder.Vms(path) : parsed.GetValue(names) ?? [];
            string? copy = parsed.GetValue(other);
            return copy is null || wanted.Length == 1
                ? SeveralVms.Change(session, wanted, vm => Restore(session, vm, path, copy))
                : throw CommandFailure.Invalid($"--as names one copy, but {wanted.Length} VMs were given", "kctl help restore vm");
        });
    }

    private static byte[] Restore(Session session, string vm, string path, string? copy)
    {
        ImmutableArray<NetworkSummary> known = Replies.ReadList(session.Client.Get(Paths.With(Routes.Networks, "all", "true")), Replies.Json.ImmutableArrayNetworkSummary);
        string disk = File.Exists(path) ? path : BackupFolder.All(path, vm).Values.LastOrDefault() ?? throw CommandFailure.Invalid($"{path} has no backup of VM '{vm}'", $"ls {path}");
        RefuseDamaged(disk, vm, copy);
        ImmutableArray<Manifest> manifests = ManifestFile.Read(BackupFolder.ManifestOf(disk), session.Surroundings.Input);
        CreateVmRequest request = manifests.OfType<Manifest.Vm>().Single().Request;
        if (disk == path && !string.Equals(request.Name, vm, StringComparison.OrdinalIgnoreCase))
        {
            throw CommandFailure.Invalid($"{disk} is a backup of VM '{request.Name}'", $"kctl restore vm {request.Name} --from {path} --as {copy ?? vm}");
        }

        // The disk has a system. The ISO files from which it was installed may not exist any more.
        request = request with { Name = copy ?? request.Name, TargetNode = null, Isos = null };
        if (copy is not null)
        {
            request = request with { Nics = [.. (request.Nics ?? []).Select(n => n with { Ip = null, MacAddress = null })] };
        }

        string[] disks = [NbdClient.BootDisk, .. RemoteDisk.Further(request).Select(d => d.Name!)];
        if (Array.Find(disks, d => !File.Exists(BackupFolder.DiskOf(disk, d))) is { } missing)
        {
            string file = BackupFolder.DiskOf(disk, missing);
            throw CommandFailure.Invalid($"the backup lacks disk '{missing}' of VM '{vm}': {file} does not exist", $"ls {Path.GetDirectoryName(disk)}");
        }

        new ManifestRun(session).Create([.. manifests.OfType<Manifest.Network>().Where(n => known.All(k => k.Name != n.Name))]);

        var source = new VmFromDisk(
            use => Array.ForEach(disks, d => BackupContent.Use(session, BackupFolder.DiskOf(disk, d), content => use(d, content))),
            Convert.FromBase64String(BackupFolder.Member(disk, BackupFolder.UefiVariables) ?? ""),
            copy is null ? BackupFolder.Member(disk, BackupFolder.Instance) : null,
            copy is null ? BackupFolder.Member(disk, BackupFolder.Uuid) : null);
        (CreateVmRequest possible, Problem? unprotected) = Protectable(session, request);
        byte[] receipt = source.Create(session, possible);
        if (unprotected is not null)
        {
            session.Surroundings.Error.WriteLine(Printable.Of($"Warning: VM '{possible.Name}' is not protected as before: {unprotected.Message}"));
        }

        return receipt;
    }

    /// <exception cref="CommandFailure">A file of the backup is truncated, missing or cannot be read.</exception>
    private static void RefuseDamaged(string backup, string vm, string? copy)
    {
        string own = Path.GetDirectoryName(backup)!;
        try
        {
            var damage = new BackupDamage();
            if (damage.OfBackup(backup) is { } found)
            {
                string? whole = BackupFolder.All(own, "").Values.LastOrDefault(other => damage.OfBackup(other) is null);
                throw new CommandFailure(new Problem(
                    ErrorCode.FailedPrecondition,
                    $"the backup of VM '{vm}' is damaged: {found}",
                    [whole is null ? "the directory has no whole backup" : $"the latest whole backup is {Path.GetFileName(whole)}"],
                    whole is null ? $"ls -lR {own}"
                        : copy is null ? $"kctl restore vm {vm} --from {whole}"
                        : $"kctl restore vm {vm} --from {whole} --as {copy}"));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandFailure(new Problem(ErrorCode.FailedPrecondition, $"the backup of VM '{vm}' cannot be read: {e.Message}", [], $"ls -lR {own}"));
        }
    }

    /// <summary>
    /// Leaves out a protection that is impossible now, because the VM must return all the same. After the loss of all hosts, the first new one has no other for the copy.
    /// The node that a user had chosen for the copy may be gone, or this one.
    /// </summary>
    /// <returns>The request, and why it asks for less than before. Null if it is the same.</returns>
    internal static (CreateVmRequest Request, Problem? Reason) Protectable(Session session, CreateVmRequest request)
    {
        Problem? reason = null;
        for (; request.Protect == true || request.CopyOn is not null; request = request with { Protect = request.CopyOn is null ? null : true, CopyOn = null })
        {
            try
            {
                VmFromDisk.Check(session, request);
                break;
            }
            catch (CommandFailure failure) when (failure.Problem.Code is ErrorCode.FailedPrecondition or ErrorCode.InvalidArgument or ErrorCode.NotFound)
            {
                reason ??= failure.Problem;
            }
        }

        return (request, reason);
    }
}
