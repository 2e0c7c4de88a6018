using Kcore.Contracts;

namespace Kcore.Ctl.Manifests;

/// <summary>The object that one YAML document describes.</summary>
internal abstract record Manifest
{
    private Manifest()
    {
    }

    public abstract string Name { get; }

    /// <summary>The kind of object in messages.</summary>
    public abstract string Kind { get; }

    /// <summary>The file and the line where the manifest begins, for error messages.</summary>
    public required string Place { get; init; }

    /// <summary>Adds the place of this manifest to an error of the daemon, and the name if the error does not contain it.</summary>
    public CommandFailure Locate(CommandFailure failure)
    {
        if (failure.ExitCode is ExitCode.NotReachable or ExitCode.Interrupted)
        {
            return failure;
        }

        string message = failure.Problem.Message, name = $"'{Name}'";
        string title = message.Contains(name, StringComparison.Ordinal) ? "" : $"{Kind} {name}: ";
        return new CommandFailure(failure.Problem with { Message = $"{Place}: {title}{message}" }, failure.ExitCode);
    }

    internal sealed record Network(CreateNetworkRequest Request) : Manifest
    {
        public override string Name => Request.Name;

        public override string Kind => "network";
    }

    internal sealed record Vm(CreateVmRequest Request) : Manifest
    {
        public override string Name => Request.Name;

        public override string Kind => "VM";

        /// <summary>The VM or snapshot of which this VM is a copy.</summary>
        public string? From { get; init; }

        /// <summary>The name that the VM may still have.</summary>
        public string? RenamedFrom { get; init; }
    }

    internal sealed record Backup(CreateBackupRequest Request) : Manifest
    {
        public override string Name => Request.Name;

        public override string Kind => "backup";
    }

    internal sealed record Group(CreateGroupRequest Request) : Manifest
    {
        public override string Name => Request.Name;

        public override string Kind => "group";
    }
}
