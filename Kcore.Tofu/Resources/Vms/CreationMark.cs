using System.Security.Cryptography;
using System.Text.Json;
using Kcore.Contracts;

namespace Kcore.Tofu.Resources.Vms;

/// <summary>
/// A label with a digest of the request that created a VM. If tofu is killed before it has stored a new VM, the next apply recognises the VM by it.
/// The label stays, because the provider never learns when tofu has stored its state. Pure.
/// </summary>
internal static class CreationMark
{
    public const string Label = "tofu";

    private const int DigestBytes = 6;

    /// <summary>The digest leaves out the secrets, because viewers can read labels.</summary>
    public static CreateVmRequest AddTo(CreateVmRequest request)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(request with { UserData = null, PasswordHash = null }, ApiJson.Default.CreateVmRequest);
        return request with { Labels = (request.Labels ?? LabelText.None).SetItem(Label, Convert.ToHexStringLower(SHA256.HashData(json), 0, DigestBytes)) };
    }

    /// <returns>Null if the provider has not created the VM.</returns>
    public static string? Of(CreateVmRequest spec) => spec.Labels?.GetValueOrDefault(Label);
}
