using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Announces a file. The same request again returns the same upload, so that a client can continue it.</summary>
public sealed record CreateFileUploadRequest
{
    /// <summary>The number of bytes in <see cref="Head"/>, unless the file is smaller.</summary>
    public const int HeadBytes = 64 * 1024;

    /// <summary>The name of the file, which becomes the name of the image. Other characters than letters, digits and <c>.-_+</c> are replaced.</summary>
    public required string Name { get; init; }

    public required long SizeBytes { get; init; }

    /// <summary>Any text that changes when the file does, such as its modification time.</summary>
    public required string Identity { get; init; }

    /// <summary>The first bytes of the file in Base64.</summary>
    public required string Head { get; init; }

    /// <summary>The node that stores the file. By default, it is the node that receives the request, unless that is a witness.</summary>
    public string? TargetNode { get; init; }
}

/// <summary>A file that is incomplete, or that waits for its import.</summary>
/// <param name="Id">Names the upload on all nodes.</param>
/// <param name="Kind"><c>iso</c>, <c>disk</c>, <c>ova</c> or <c>proxmox</c>.</param>
/// <param name="State"><c>Incomplete</c>, <c>Busy</c> while a task uses the file, or <c>Waiting</c> for its import.</param>
/// <param name="ReceivedBytes">The offset of the next part.</param>
/// <param name="ExpiresAt">When the node deletes the file, unless a further part arrives.</param>
public sealed record FileUploadInfo(
    string Id, string Name, string Kind, string State, long SizeBytes, long ReceivedBytes, string Node, DateTimeOffset ExpiresAt)
{
    /// <summary>The largest part. Reverse proxies limit the size of a request.</summary>
    public const int PartBytesMax = 8 << 20;
}

/// <param name="Missing">A sentence for each node that did not answer.</param>
public sealed record FileUploadReport(ImmutableArray<FileUploadInfo> Uploads, ImmutableArray<string> Missing);

/// <summary>Creates a stopped VM from an uploaded OVA file or backup of Proxmox.</summary>
public sealed record ImportVmRequest
{
    /// <summary>The id of the upload.</summary>
    public required string Upload { get; init; }

    /// <summary>By default, the VM keeps its name.</summary>
    public string? Name { get; init; }

    /// <summary>By default, the node of the upload gets the VM.</summary>
    public string? TargetNode { get; init; }

    /// <inheritdoc cref="CreateVmRequest.StorageName"/>
    public string? StorageName { get; init; }

    /// <summary>The new networks by the old ones, or by the keys of NICs. The empty key stands for all others. <c>none</c> leaves a NIC out.</summary>
    public ImmutableSortedDictionary<string, string>? Networks { get; init; }

    /// <summary>The static addresses of the NICs that remain, in their order. An empty text names none.</summary>
    public ImmutableArray<string>? Addresses { get; init; }
}

/// <summary>The consequences of an import.</summary>
/// <param name="Name">The name of the new VM.</param>
/// <param name="Nics">The NICs that the request does not leave out.</param>
/// <param name="Kept">What the VM has as before, as lines for people. The same holds for the other two lists.</param>
public sealed record ImportSummary(
    string Name, ImmutableArray<ImportedNic> Nics, ImmutableArray<string> Kept, ImmutableArray<string> Changed, ImmutableArray<string> Lost)
{
    /// <summary>The number of lines at the end of <see cref="Lost"/> that name settings which a guest rarely misses.</summary>
    public int? HarmlessLosses { get; init; }

    /// <summary>What the user should know or do before the first start.</summary>
    public ImmutableArray<ImportAdvice>? BeforeStart { get; init; }
}

/// <param name="Text">A consequence of the import, in whole sentences.</param>
/// <param name="Commands">The commands that deal with it after the import.</param>
public sealed record ImportAdvice(string Text, ImmutableArray<string> Commands);

/// <param name="Key">The name of the NIC on the old hypervisor, such as <c>net0</c>.</param>
/// <param name="Network">Its bridge or network there.</param>
public sealed record ImportedNic(string Key, string Network);
