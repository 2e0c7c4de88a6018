using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Images;

/// <summary>The temporary file of an image that is being pulled. It survives an interruption of the download, including a restart of the daemon.</summary>
/// <param name="name">Name of the image, by which a user can delete the file.</param>
/// <param name="path">Path of the temporary file.</param>
internal sealed class PartFile(string name, string path)
{
    public const string Extension = ".part";
    public const string RecordExtension = ".part.json";

    /// <summary>Extension of the file to which an image is unpacked or converted.</summary>
    public const string ConvertedExtension = ".part.raw";

    private const int KeyDigits = 32;

    public string Name => name;

    public string Path => path;

    /// <summary>Whether the next download can continue this file instead of starting from the beginning.</summary>
    public bool CanContinue => File.Exists(Record) && new FileInfo(path) is { Exists: true, Length: > 0 };

    private string Record => path + ".json";

    private string Converted => path + ".raw";

    /// <param name="key">Identifies the pull, so that two different ones never write to the same file.</param>
    public static PartFile Of(string directory, string name, string key) =>
        new(name, System.IO.Path.Combine(directory, Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)))[..KeyDigits] + Extension));

    /// <returns>Null if there is no interrupted download of this URL that can be continued.</returns>
    public string? ValidatorOf(Uri url) =>
        File.Exists(path) && ReadRecord(Record) is { } record && record.Url == url.AbsoluteUri ? record.Validator : null;

    public void Remember(Uri url, string validator) =>
        DurableFile.Write(Record, JsonSerializer.SerializeToUtf8Bytes(new PartRecord(name, url.AbsoluteUri, validator), ImageJson.Default.PartRecord));

    /// <summary>
    /// Deletes the record of the download, so that the next one starts from the beginning. Used if the server sends no value that identifies the content.
    /// </summary>
    public void Forget() => OwnFiles.Delete(Record);

    /// <summary>Returns the file for the next step of unpacking and converting. There are two, because each step reads the result of the one before.</summary>
    /// <param name="read">The file that the step reads.</param>
    public string After(string read) => read == Converted ? Converted + DurableFile.NewExtension : Converted;

    public void DeleteConverted()
    {
        OwnFiles.Delete(Converted);
        OwnFiles.Delete(Converted + DurableFile.NewExtension);
    }

    public void Delete()
    {
        DeleteConverted();
        OwnFiles.Delete(Record);
        OwnFiles.Delete(path);
    }

    public static PartRecord? ReadRecord(string file)
    {
        try
        {
            return JsonSerializer.Deserialize(File.ReadAllBytes(file), ImageJson.Default.PartRecord);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            return null;
        }
    }
}
