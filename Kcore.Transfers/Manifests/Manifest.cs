using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Manifests;

/// <summary>The object that one YAML document describes.</summary>
public abstract record Manifest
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
    public ProblemException Locate(ProblemException failure)
    {
        if (failure.Kind != FailureKind.Request)
        {
            return failure;
        }

        string message = failure.Problem.Message, name = $"'{Name}'";
        string title = message.Contains(name, StringComparison.Ordinal) ? "" : $"{Kind} {name}: ";
        return failure.With(failure.Problem with { Message = $"{Place}: {title}{message}" });
    }

    public sealed record Network(CreateNetworkRequest Request) : Manifest
    {
        public override string Name => Request.Name;

        public override string Kind => "network";
    }

    public sealed record Vm(CreateVmRequest Request) : Manifest
    {
        public override string Name => Request.Name;

        public override string Kind => "VM";

        /// <summary>The VM or snapshot of which this VM is a copy.</summary>
        public string? From { get; init; }

        /// <summary>The name that the VM may still have.</summary>
        public string? RenamedFrom { get; init; }
    }

    public sealed record Backup(CreateBackupRequest Request) : Manifest
    {
        public override string Name => Request.Name;

        public override string Kind => "schedule";
    }

    public sealed record Group(CreateGroupRequest Request) : Manifest
    {
        public override string Name => Request.Name;

        public override string Kind => "group";
    }
}
