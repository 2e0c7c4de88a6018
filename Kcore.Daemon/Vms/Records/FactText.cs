using System.Text;

namespace Kcore.Daemon.Vms.Records;

/// <summary>Texts that a node publishes to the others.</summary>
internal static class FactText
{
    /// <summary>Maximum length of a reason in bytes of UTF-8. Other nodes reject a fact if its reason has more than 512.</summary>
    private const int ReasonBytes = 240;

    /// <summary>Cuts a reason to the length that other nodes accept.</summary>
    public static string? Shortened(string? reason, int maxBytes = ReasonBytes)
    {
        if (reason is null || Encoding.UTF8.GetByteCount(reason) <= maxBytes)
        {
            return reason;
        }

        // Cut no character in half. The last one needs three bytes.
        int length = Math.Min(reason.Length, maxBytes);
        while (Encoding.UTF8.GetByteCount(reason.AsSpan(0, length)) > maxBytes - 3 || char.IsHighSurrogate(reason[length - 1]))
        {
            length--;
        }

        return reason[..length] + "…";
    }
}
