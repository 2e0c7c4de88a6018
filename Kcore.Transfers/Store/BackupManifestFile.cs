using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>Writes the manifest of a backup with a checksum, and finds later changes. Comments, empty lines and the kind of line ends are no change.</summary>
internal static class BackupManifestFile
{
    private const string Sum = BackupRecord.Keys.Sum;

    /// <param name="manifests">That of the VM is the last one.</param>
    /// <param name="consistency">Becomes the last member.</param>
    public static void Write(BackupFiles files, string backup, JsonArray manifests, string consistency)
    {
        JsonNode own = manifests[^1]!;
        (own[Sum], own[BackupRecord.Keys.Consistency]) = ("", consistency);
        own[Sum] = SumOf(TextOf(manifests).Split('\n'));

        // A command that was killed may have left a manifest without a disk.
        string path = BackupFolder.ManifestOf(backup);
        files.Delete(path);
        files.Confirm();
        using FileStream file = PrivateFiles.Create(path);
        file.Write(Encoding.UTF8.GetBytes(TextOf(manifests)));
        FileSync.Flush(file);
    }

    /// <returns>False for the manifest of an older version, which has no checksum.</returns>
    public static bool IsEdited(string backup) => BackupRecord.Of(backup).Sum is { } sum && sum != SumOf(File.ReadLines(BackupFolder.ManifestOf(backup)));

    /// <summary>Returns the <see cref="BackupRecord.Point"/>. Null if the manifest was changed, because another moment would lack changes.</summary>
    public static string? PointOf(string backup) => IsEdited(backup) ? null : BackupRecord.Of(backup).Point;

    private static string TextOf(JsonArray manifests)
    {
        using JsonDocument document = JsonDocument.Parse(manifests.ToJsonString());
        return YamlText.Of(document.RootElement);
    }

    private static string SumOf(IEnumerable<string> lines)
    {
        IEnumerable<string> content = lines.Where(l => l.Trim() is not ([] or ['#', ..]) && l.Split(':')[0].Trim() != Sum).Select(l => l.TrimEnd());
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', content))), 0, SHA256.HashSizeInBytes / 2);
    }
}
