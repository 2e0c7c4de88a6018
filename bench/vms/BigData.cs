using System.Security.Cryptography;
using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Bench.Vms;

/// <summary>Data that compresses like that of a server: a third each is random, text and programs.</summary>
internal static class BigData
{
    /// <summary>The system of the guest lies before this position.</summary>
    private const long Start = 1L << 30;
    private const int PieceBytes = 16 << 20;

    /// <summary>Text and programs repeat after this many pieces. This changes no result, because qcow2 compresses each cluster alone.</summary>
    private const int Pieces = 4;

    /// <summary>Writes the data to the disk of a VM that is off.</summary>
    /// <returns>Its checksum, as from <see cref="SumOf"/>.</returns>
    public static string Write(string disk, long bytes)
    {
        byte[] text = Collect("/usr/include", "/usr/share/perl", "/usr/lib/python3"), programs = Collect("/usr/bin"), random = new byte[PieceBytes];
        using (SafeFileHandle file = File.OpenHandle(disk, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            for (int i = 0; i < bytes / PieceBytes; i++)
            {
                RandomNumberGenerator.Fill(random);
                ReadOnlySpan<byte> piece = i % 3 == 0 ? random : (i % 3 == 1 ? text : programs).AsSpan(i / 3 % Pieces * PieceBytes, PieceBytes);
                RandomAccess.Write(file, piece, Start + ((long)i * PieceBytes));
            }

            FileSync.Flush(file);
        }

        return SumOf(disk, bytes);
    }

    /// <summary>Overwrites a hundredth of the data with random bytes, in runs that lie evenly apart. The VM must be off.</summary>
    /// <inheritdoc cref="Write" path="/returns"/>
    public static string Change(string disk, long bytes, int runBytes)
    {
        byte[] run = new byte[runBytes];
        using (SafeFileHandle file = File.OpenHandle(disk, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            for (long at = 0; at + runBytes <= bytes; at += 100L * runBytes)
            {
                RandomNumberGenerator.Fill(run);
                RandomAccess.Write(file, run, Start + at);
            }

            FileSync.Flush(file);
        }

        return SumOf(disk, bytes);
    }

    /// <summary>Returns the SHA-256 of the part of a disk that <see cref="Write"/> fills.</summary>
    public static string SumOf(string disk, long bytes)
    {
        using SafeFileHandle file = File.OpenHandle(disk, share: FileShare.ReadWrite);
        using var sum = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] piece = new byte[PieceBytes];
        for (long at = 0; at < bytes; at += PieceBytes)
        {
            sum.AppendData(piece, 0, RandomAccess.Read(file, piece, Start + at));
        }

        return Convert.ToHexString(sum.GetHashAndReset());
    }

    /// <summary>Joins the files of these directories, and repeats them if they are too few.</summary>
    private static byte[] Collect(params string[] directories)
    {
        var options = new EnumerationOptions { RecurseSubdirectories = true, AttributesToSkip = FileAttributes.ReparsePoint };
        string[] files = [.. directories.Where(Directory.Exists).SelectMany(d => Directory.EnumerateFiles(d, "*", options)).Order(StringComparer.Ordinal)];
        byte[] all = new byte[Pieces * PieceBytes];
        for (int at = 0, i = 0; at < all.Length; i++)
        {
            using SafeFileHandle file = File.OpenHandle(files[i % files.Length]);
            at += RandomAccess.Read(file, all.AsSpan(at), 0);
        }

        return all;
    }
}
