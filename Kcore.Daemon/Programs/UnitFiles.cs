using System.Text;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Programs;

/// <summary>Manages the unit files of this daemon. A file is written only if its text changes.</summary>
/// <param name="directory"><c>/etc/systemd/system</c>, or a test directory.</param>
/// <param name="transientDirectory">Where systemd stores transient units ("UNIT FILE LOAD PATH" in systemd.unit(5)).</param>
internal sealed class UnitFiles(string directory, string transientDirectory = "/run/systemd/transient")
{
    private readonly string _wants = Path.Combine(directory, "multi-user.target.wants");

    /// <summary>Writes a unit file. Returns whether anything changed; systemd must then reload its units.</summary>
    /// <param name="program">The program.</param>
    /// <exception cref="IOException">The directory is read-only, or the disk is full.</exception>
    public bool Write(ProgramDescription program)
    {
        string path = Path.Combine(directory, program.Unit), text = UnitText.File(program);
        bool changed = !File.Exists(path) || File.ReadAllText(path) != text;
        if (changed)
        {
            // systemd ignores the temporary file, because its name has no unit type.
            DurableFile.Write(path, Encoding.UTF8.GetBytes(text));
        }

        // Create or delete the link as "systemctl enable" and "disable" do. This saves a process for each unit.
        string link = Path.Combine(_wants, program.Unit);
        if (program.Lifetime == UnitLifetime.StartsAtBoot)
        {
            if (new FileInfo(link).LinkTarget is null)
            {
                Directory.CreateDirectory(_wants);
                File.CreateSymbolicLink(link, path);
                DirectorySync.Flush(directory);
                DirectorySync.Flush(_wants);
                return true;
            }

            return changed;
        }

        return Delete(link) || changed;
    }

    /// <summary>Removes a unit file and its link. Returns whether either existed.</summary>
    public bool Remove(ProgramDescription program) =>
        Delete(Path.Combine(_wants, program.Unit)) | Delete(Path.Combine(directory, program.Unit));

    /// <summary>Removes the file that systemd has written for a transient unit.</summary>
    public void RemoveTransient(ProgramDescription program) => Delete(Path.Combine(transientDirectory, program.Unit));

    private static bool Delete(string path)
    {
        // Exists is false for a dangling link, so check the link's target too.
        FileInfo file = new(path);
        if (!file.Exists && file.LinkTarget is null)
        {
            return false;
        }

        file.Delete();
        return true;
    }
}
