using System.Text.Json.Serialization;

namespace Kcore.Daemon.Vms.Records;

/// <summary>The processor that a guest with KVM sees. The names of the properties are stored, so they must not change.</summary>
/// <param name="Model">A name of QEMU, or <see cref="OfHost"/>.</param>
/// <param name="IsRequested">Whether a user has named the model. Otherwise a node that cannot run it chooses another one.</param>
internal sealed record VmProcessor(string Model, bool IsRequested)
{
    public const string OfHost = "host";

    /// <summary>The word that asks for the best model and the shared features of all nodes.</summary>
    public const string Common = "common";

    /// <summary>
    /// The <see cref="CpuFeatures"/> that the guest gets, separated by spaces. The list includes those that the model has anyway. Null if the guest gets
    /// only the model.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Features { get; init; }

    /// <summary>Returns a name such as <c>x86-64-v3</c>. Null if the guest gets only the model.</summary>
    public string? LevelName() => Features is null ? null : CpuFeatures.LevelName(CpuFeatures.LevelOf(CpuFeatures.Split(Features)));

    /// <summary>Returns the text for users.</summary>
    public string Describe() => Features is null ? Model : $"{Model} with {CpuFeatures.Split(Features).Length} features ({LevelName()})";
}
