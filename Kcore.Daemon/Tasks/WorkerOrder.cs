using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Files;
using Kcore.Transfers.Imports;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Restores;

namespace Kcore.Daemon.Tasks;

/// <summary>The line that a <see cref="TransferWorker"/> reads. It has one job. Both ends are the same program, so the format may change.</summary>
internal sealed record WorkerOrder
{
    public string? Socket { get; init; }

    /// <summary>The secret of the <see cref="JobGrant"/>.</summary>
    public string? Credential { get; init; }

    /// <inheritdoc cref="ShareLogins.In"/>
    public ImmutableDictionary<string, string>? SharePasswords { get; init; }

    public BackupJob? Backup { get; init; }

    public CheckJob? Check { get; init; }

    public CopyJob? Copy { get; init; }

    public ListJob? List { get; init; }

    public DeleteJob? Deletion { get; init; }

    public SurveyJob? Survey { get; init; }

    public DirectoryTestJob? DirectoryTest { get; init; }

    /// <summary>Has one VM.</summary>
    public RestoreJob? Restore { get; init; }

    public DiskRestoreJob? DiskRestore { get; init; }

    public ServeDiskJob? Serving { get; init; }

    public BrowseJob? Browsing { get; init; }

    public CloneJob? Cloning { get; init; }

    public UploadImportJob? Import { get; init; }
}

/// <summary>A line that a <see cref="TransferWorker"/> writes. The last one has no <see cref="Report"/>, and has the result or the problem.</summary>
internal sealed record WorkerLine
{
    public VmProgress? Report { get; init; }

    public Problem? Problem { get; init; }

    public MadeBackup? Backup { get; init; }

    public ImmutableArray<CopiedVm>? Copies { get; init; }

    public ImmutableArray<SingleBackup>? List { get; init; }

    public DeletedBackups? Deleted { get; init; }

    public Survey? Survey { get; init; }

    public BackupDirectoryTest? DirectoryTest { get; init; }

    public VmReceipt? Vm { get; init; }

    public DiskInfo? Disk { get; init; }

    public UploadImport? Import { get; init; }
}

[JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(WorkerOrder))]
[JsonSerializable(typeof(WorkerLine))]
internal sealed partial class WorkerJson : JsonSerializerContext;
