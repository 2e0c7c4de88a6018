using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Seed;

/// <summary>
/// Validates cloud-init user data before a VM is created. cloud-init itself reports mistakes only in the guest's log, which a user who cannot log in cannot
/// read.
/// </summary>
internal static class UserData
{
    /// <summary>
    /// Limit in bytes. It keeps the records of VMs small. cloud-init and ISO 9660 allow much more, and public clouds allow between 16 and 256 KiB.
    /// </summary>
    public const int MaxBytes = 64 * 1024;

    private const string Settings = "#cloud-config";
    private const string Parts = "#cloud-config-archive";
    private const string Formats = "https://cloudinit.readthedocs.io/en/latest/explanation/format.html";

    // cloud-init compares these case-insensitively.
    private static readonly string[] OtherStarts =
    [
        "#!", "#include", "#part-handler", "#cloud-boothook", "#cloud-config-jsonp", "## template: jinja",
    ];

    /// <summary>
    /// Returns the text as the guest receives it. Removes a byte-order mark and leading blank lines, because cloud-init would not recognise the first line
    /// after them. Converts CR LF to LF, because a script with CR LF names an interpreter that does not exist. Replaces tabs between words of YAML by blanks.
    /// </summary>
    /// <exception cref="RefusedException">InvalidArgument: the user data is invalid.</exception>
    public static string Check(string text)
    {
        string data = text.TrimStart('\ufeff').Replace("\r\n", "\n", StringComparison.Ordinal).TrimStart();
        if (IsCompressed(data))
        {
            throw Refused("it is compressed with gzip, which is not text", "gunzip unpacks the file");
        }

        if (data.Contains('\0', StringComparison.Ordinal))
        {
            throw Refused("it holds a zero byte, so it is not text", $"the formats: {Formats}");
        }

        if (Encoding.UTF8.GetByteCount(data) is > MaxBytes and var bytes)
        {
            throw Refused($"{bytes} bytes, allowed are {MaxBytes}", "two lines can load it from a web server: #include and its URL");
        }

        string first = data.Split('\n', 2)[0].TrimEnd();
        if (OtherStarts.Any(start => first.StartsWith(start, StringComparison.OrdinalIgnoreCase)) || IsMime(data))
        {
            return data;
        }

        if (!first.StartsWith(Settings, StringComparison.OrdinalIgnoreCase))
        {
            throw Refused(
                data.Length == 0 ? "it is empty" : "cloud-init does not know its first line",
                $"the first line is {Settings} for settings in YAML, and #!/bin/sh for a script; other formats: {Formats}");
        }

        try
        {
            return CloudConfig.Check(data, isList: first.StartsWith(Parts, StringComparison.OrdinalIgnoreCase));
        }
        catch (YamlFormatException e)
        {
            throw Refused(e.Message, "cloud-init would ignore all of it");
        }
    }

    private static RefusedException Refused(string reason, string detail) =>
        Errors.Invalid($"the user data cannot be used: {reason}", Remedy.Declare("kctl create vm --help"), detail);

    /// <summary>Detects gzip by its magic bytes 1f 8b, or by their Base64 form. The second byte is not valid UTF-8 and may have been replaced.</summary>
    private static bool IsCompressed(string data) =>
        data.StartsWith("\u001f\u008b", StringComparison.Ordinal)
        || data.StartsWith("\u001f\ufffd", StringComparison.Ordinal)
        || data.StartsWith("H4sI", StringComparison.Ordinal);

    /// <summary>Detects MIME like cloud-init: by this header within the first 4096 bytes.</summary>
    private static bool IsMime(string data) => data.AsSpan(0, Math.Min(data.Length, 4096)).Contains("mime-version:", StringComparison.OrdinalIgnoreCase);
}
