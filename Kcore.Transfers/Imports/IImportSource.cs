using Kcore.Client;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Imports;

/// <summary>A foreign VM with the content of its disks. It is only read.</summary>
internal interface IImportSource
{
    ForeignVm Vm { get; }

    /// <summary>The bytes of each of <see cref="ForeignVm.Disks"/>.</summary>
    IReadOnlyList<long> Sizes { get; }

    /// <summary>Returns how many bytes of each disk are not holes. Null if this is known only after the copy.</summary>
    IEnumerable<long>? DataBytes();

    /// <summary>Makes the checks that read much data, as far as the source can be read twice.</summary>
    /// <returns>The <see cref="Contracts.VmHardware.TpmStateVersion"/>. Null if there is none, or if it is not known yet.</returns>
    /// <exception cref="ProblemException">The content is damaged or incomplete.</exception>
    int? Inspect();

    /// <summary>Writes and flushes all disks.</summary>
    /// <param name="pace">Null is no limit.</param>
    /// <param name="checkTpm">Gets the version of a TPM state that <see cref="Inspect"/> could not read, as soon as the state has arrived.</param>
    /// <exception cref="ProblemException">The content is damaged or incomplete.</exception>
    FirmwareState CopyTo(DiskUpload upload, SendingPace? pace, Action<int> checkTpm);
}
