using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Imports a file that a user has uploaded. It reads no other file.</summary>
public sealed record UploadImportJob(string Path, ImportVmRequest Request, bool IsDryRun)
{
    /// <exception cref="ProblemException">The file cannot be imported with these choices.</exception>
    public UploadImport Run(TransferContext context)
    {
        var choices = new ImportChoices
        {
            Name = string.IsNullOrWhiteSpace(Request.Name) ? null : Request.Name.Trim(),
            Networks = ImmutableDictionary.Create<string, string>(StringComparer.OrdinalIgnoreCase)
                .SetItems(Request.Networks ?? ImmutableSortedDictionary<string, string>.Empty),
            Addresses = Request.Addresses ?? [],
            StorageName = Request.StorageName,
        };
        var job = new ImportJob(Path, choices) { TargetNode = Request.TargetNode, IsDryRun = IsDryRun, IsArchiveOnly = true };
        List<ImportSummary> planned = [];
        try
        {
            VmReceipt vm = job.Run(context, planned.Add).Receipt.Value;
            return new UploadImport(planned[0], vm, null);
        }
        catch (ProblemException failure) when (planned.Count > 0)
        {
            return new UploadImport(planned[0], null, failure.Problem);
        }
    }
}

/// <summary>Has the VM or the refusal. A refusal has the summary too, because a user needs the old networks to choose the new ones.</summary>
public sealed record UploadImport(ImportSummary Summary, VmReceipt? Vm, Problem? Refusal);
