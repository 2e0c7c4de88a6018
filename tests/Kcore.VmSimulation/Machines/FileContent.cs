using System.Collections.Immutable;

namespace Kcore.VmSimulation.Machines;

/// <summary>The bytes of a sparse file at one moment.</summary>
/// <param name="Pages">By their offsets. A missing page is a hole.</param>
internal sealed record FileContent(long Length, ImmutableSortedDictionary<long, byte[]> Pages, DateTime LastWrite)
{
    public const int PageBytes = 4096;

    public static FileContent Empty { get; } = new(0, ImmutableSortedDictionary<long, byte[]>.Empty, DateTime.UnixEpoch);

    /// <summary>The offsets of the pages with a bad sector. Such a page cannot be read until it is overwritten.</summary>
    public ImmutableSortedSet<long> BadPages { get; init; } = [];

    public bool CanRead(long at, long bytes) => BadPages.IsEmpty || !BadPages.Any(page => page < at + bytes && at < page + PageBytes);

    /// <exception cref="IOException">The range has a bad sector.</exception>
    public void CheckReadable(long at, long bytes)
    {
        if (!CanRead(at, bytes))
        {
            throw new IOException("Input/output error", Volume.InputOutputError);
        }
    }

    /// <inheritdoc cref="CheckReadable" path="/exception"/>
    public int Read(Span<byte> buffer, long at)
    {
        buffer = buffer[..(int)Math.Clamp(Length - at, 0, buffer.Length)];
        CheckReadable(at, buffer.Length);
        buffer.Clear();
        foreach ((long start, byte[] page) in Pages)
        {
            long from = Math.Max(start, at), to = Math.Min(start + PageBytes, at + buffer.Length);
            if (from < to)
            {
                page.AsSpan((int)(from - start), (int)(to - from)).CopyTo(buffer[(int)(from - at)..]);
            }
        }

        return buffer.Length;
    }

    public FileContent Written(ReadOnlySpan<byte> data, long at)
    {
        ImmutableSortedDictionary<long, byte[]> pages = Pages;
        ImmutableSortedSet<long> bad = BadPages;
        while (!data.IsEmpty)
        {
            int offset = (int)(at % PageBytes), count = Math.Min(data.Length, PageBytes - offset);
            if (pages.TryGetValue(at - offset, out byte[]? old) || data[..count].ContainsAnyExcept((byte)0))
            {
                byte[] page = old is null ? new byte[PageBytes] : [.. old];
                data[..count].CopyTo(page.AsSpan(offset));
                pages = pages.SetItem(at - offset, page);
                bad = bad.Remove(at - offset);
            }

            at += count;
            data = data[count..];
        }

        return this with { Length = Math.Max(Length, at), Pages = pages, BadPages = bad };
    }

    /// <summary>Returns the content without the pages that begin in a range.</summary>
    public FileContent Cleared(long at, long bytes)
    {
        long[] cleared = [.. Pages.Keys.Where(page => page >= at && page - at < bytes)];
        return this with { Pages = Pages.RemoveRange(cleared), BadPages = BadPages.Except(cleared) };
    }

    /// <summary>Returns the content with the pages of another file in a range.</summary>
    public FileContent Shared(FileContent source, long at, long bytes)
    {
        FileContent cleared = Cleared(at, bytes);
        return cleared with
        {
            Length = Math.Max(Length, at + bytes),
            Pages = cleared.Pages.SetItems(source.Pages.Where(page => page.Key >= at && page.Key - at < bytes)),
            BadPages = cleared.BadPages.Union(source.BadPages.Where(page => page >= at && page - at < bytes)),
        };
    }

    public FileContent Resized(long length) => Cleared(length, long.MaxValue) with { Length = length };
}

/// <summary>A file or a directory. It lives on without a name while a process has it open.</summary>
internal sealed class Inode(Volume volume, bool isDirectory = false)
{
    public Volume Volume => volume;

    public bool IsDirectory => isDirectory;

    public FileContent Content
    {
        get;
        set
        {
            field = value;
            volume.Changes++;
        }
    } = FileContent.Empty;

    public FileContent Flushed { get; private set; } = FileContent.Empty;

    /// <summary>How often a failed flush has dropped pages.</summary>
    public int Failures { get; private set; }

    /// <exception cref="IOException">The volume is full or dead.</exception>
    public void Change(FileContent content)
    {
        volume.CheckDrive();
        volume.CheckSpace(content.Pages.Count > Content.Pages.Count);
        Content = content with { LastWrite = volume.Scheduler.UtcNow.UtcDateTime };
    }

    /// <exception cref="IOException">The device has failed. As in Linux, the unwritten pages are dropped, and the next call succeeds.</exception>
    public void Sync(bool isDataOnly = false)
    {
        volume.CheckDrive();
        if (Content.Pages != Flushed.Pages && volume.IsFailing && volume.Scheduler.OneIn(2))
        {
            (Content, volume.HasFailed) = (Content with { Pages = Flushed.Pages }, true);
            Failures++;
            throw new IOException("The file cannot be flushed: Input/output error", Volume.InputOutputError);
        }

        Flushed = isDataOnly ? Content with { LastWrite = Flushed.LastWrite } : Content;
    }

    /// <summary>Keeps a random part of what was not flushed.</summary>
    public void CutPower()
    {
        FileContent kept = volume.Scheduler.OneIn(2) ? Content : Flushed;
        foreach ((long at, byte[] page) in Content.Pages.Where(p => p.Key < Flushed.Length && volume.Scheduler.OneIn(3)))
        {
            kept = kept with { Pages = kept.Pages.SetItem(at, page) };
        }

        Content = Flushed = kept;
    }

    /// <summary>Changes the file on its device, as a fault from outside does.</summary>
    public void Damage(Func<FileContent, FileContent> damage) => (Content, Flushed) = (damage(Content), damage(Flushed));
}
