namespace Kcore.Transfers.Formats;

/// <summary>Creates a compressed qcow2 file that only its owner can read. Up to four threads compress, while the caller reads the next blocks.</summary>
internal sealed class LayerWriter : IDisposable
{
    private const int Block = BlockSum.BlockBytes, BatchBlocks = 16;

    private static readonly int Threads = Math.Min(Environment.ProcessorCount, 4);

    private readonly FileStream _file;
    private readonly Qcow2Writer _writer;
    private readonly Queue<(Batch Batch, Task Work)> _compressing = [];
    private Batch _filling = new();
    private long _released;

    /// <inheritdoc cref="Qcow2Writer" path="/param"/>
    /// <exception cref="IOException">The file exists, or cannot be written. This holds for all methods.</exception>
    public LayerWriter(string path, long size, string? basis)
    {
        _file = PrivateFiles.Create(path);
        _writer = new Qcow2Writer(_file, size, basis);
    }

    /// <summary>Adds a block after all earlier ones.</summary>
    /// <param name="data">Empty if the block has only zeros. The last block of a disk may be shorter than the others.</param>
    public void Add(long block, ReadOnlySpan<byte> data)
    {
        _filling.Add(block, data);
        if (_filling.IsFull)
        {
            Submit();
            _filling = _compressing.Count > Threads ? WriteOldest() : new Batch();
        }
    }

    /// <summary>Completes the file, and makes it durable.</summary>
    public void Finish()
    {
        Submit();
        while (_compressing.Count > 0)
        {
            WriteOldest().Dispose();
        }

        _writer.Finish();
        FileSync.Flush(_file);
        PageCache.Release(_file.SafeFileHandle);
    }

    public void Dispose()
    {
        // A compressor that is in use is freed when its call returns.
        foreach ((Batch batch, _) in _compressing)
        {
            batch.Dispose();
        }

        _filling.Dispose();
        _file.Dispose();
    }

    private void Submit() => _compressing.Enqueue(
        (_filling, Task.Factory.StartNew(_filling.Compress, CancellationToken.None, TaskCreationOptions.None, TaskScheduler.Default)));

    /// <returns>The batch, which is empty again.</returns>
    private Batch WriteOldest()
    {
        (Batch batch, Task work) = _compressing.Peek();
        work.GetAwaiter().GetResult();
        batch.MoveTo(_writer);
        if (_file.Position - _released >= PageCache.BytesMax)
        {
            _released = _file.Position;
            PageCache.Release(_file.SafeFileHandle);
        }

        return _compressing.Dequeue().Batch;
    }

    private sealed class Batch : IDisposable
    {
        private readonly Zstd _zstd = new();
        private readonly byte[] _data = GC.AllocateUninitializedArray<byte>(BatchBlocks * Block);
        private readonly byte[] _frames = GC.AllocateUninitializedArray<byte>(BatchBlocks * Block);

        /// <summary>The length is 0 for zeros, and that of a block until the block is compressed.</summary>
        private readonly List<(long Block, int Length)> _blocks = [];

        public bool IsFull => _blocks.Count == BatchBlocks;

        public void Add(long block, ReadOnlySpan<byte> data)
        {
            if (!data.IsEmpty)
            {
                Span<byte> place = _data.AsSpan(_blocks.Count * Block, Block);
                data.CopyTo(place);
                place[data.Length..].Clear();
            }

            _blocks.Add((block, data.IsEmpty ? 0 : Block));
        }

        public void Compress()
        {
            for (int i = 0; i < _blocks.Count; i++)
            {
                if (_blocks[i].Length > 0 && _zstd.Compress(_data.AsSpan(i * Block, Block), _frames.AsSpan(i * Block, Block - 1)) is { } length)
                {
                    _blocks[i] = (_blocks[i].Block, length);
                }
            }
        }

        public void MoveTo(Qcow2Writer writer)
        {
            foreach ((int i, (long block, int length)) in _blocks.Index())
            {
                switch (length)
                {
                    case 0:
                        writer.AddZeros(block);
                        break;
                    case Block:
                        writer.AddPlain(block, _data.AsSpan(i * Block, Block));
                        break;
                    default:
                        writer.AddCompressed(block, _frames.AsSpan(i * Block, length));
                        break;
                }
            }

            _blocks.Clear();
        }

        public void Dispose() => _zstd.Dispose();
    }
}
