using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Body of <c>POST /v1/backups/{name}/delete</c>. It has either <see cref="Backup"/> or <see cref="All"/>.</summary>
public sealed record DeleteBackupsRequest
{
    /// <summary>As <see cref="VmBackups.Vm"/>.</summary>
    public required string Vm { get; init; }

    /// <summary>As <see cref="SingleBackup.Name"/>.</summary>
    public string? Backup { get; init; }

    /// <summary>Deletes all backups of a VM that no longer exists.</summary>
    public bool? All { get; init; }
}

/// <summary>The result of <c>kctl backup delete</c>.</summary>
/// <param name="Backups">The names of the deleted backups.</param>
/// <param name="FreedBytes">Less than their size if a later backup needs their data.</param>
public sealed record DeletedBackups(string Vm, ImmutableArray<string> Backups, long FreedBytes)
{
    /// <summary>Time of the latest backup that stays. Null if there is none.</summary>
    public DateTimeOffset? Latest { get; init; }

    public ImmutableArray<string> Warnings { get; init; } = [];
}
