namespace Kcore.Transfers;

/// <summary>
/// Does blocking work for several items at once, each on a thread of its own. The caller gets the results in the order of the items.
/// </summary>
/// <param name="work">Gets an item, and its place in the order.</param>
public sealed class OrderedWork<TItem, TResult>(IReadOnlyList<TItem> items, Func<TItem, OutputTurn, TResult> work)
{
    private readonly Task<TResult>?[] _begun = new Task<TResult>?[items.Count];
    private readonly OutputTurn[] _turns = [.. items.Select(_ => new OutputTurn())];
    private readonly List<int> _running = [];
    private bool _isEnded;

    public required int AtOnce { get; init; }

    /// <summary>Whether an item must not begin before an earlier one has ended. The first argument is the earlier one.</summary>
    public Func<TItem, TItem, bool> Excludes { get; init; } = (_, _) => false;

    /// <summary>After such a failure, no further item begins. Those that have begun still get their results.</summary>
    public required Func<Exception, bool> EndsAll { get; init; }

    /// <summary>Returns each item that begins, with a function that waits for its result or throws. Call each function.</summary>
    public IEnumerable<(TItem Item, Func<TResult> Result)> Run()
    {
        foreach ((int index, TItem item) in items.Index())
        {
            BeginDue(index);
            if (_begun[index] is not null)
            {
                yield return (item, () => ResultOf(index));
            }
        }
    }

    /// <summary>Lets no further item begin.</summary>
    public void End() => _isEnded = true;

    private TResult ResultOf(int index)
    {
        _turns[index].Begin();
        Task<TResult> wanted = _begun[index]!;
        while (!wanted.IsCompleted)
        {
            Task.WaitAny([.. _running.Select(running => _begun[running]!)]);
            BeginDue(index);
        }

        return wanted.GetAwaiter().GetResult();
    }

    private void BeginDue(int first)
    {
        foreach (int ended in _running.FindAll(index => _begun[index]!.IsCompleted))
        {
            _running.Remove(ended);
            _isEnded |= _begun[ended]!.Exception?.InnerException is { } failure && EndsAll(failure);
        }

        List<int> open = [];
        for (int index = first; index < items.Count && _running.Count < AtOnce && !_isEnded; index++)
        {
            TItem item = items[index];
            if (_begun[index] is null && !open.Exists(earlier => Excludes(items[earlier], item)))
            {
                OutputTurn turn = _turns[index];
                _begun[index] = Task.Factory.StartNew(
                    () => work(item, turn), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
                _running.Add(index);
            }

            if (_begun[index] is null || _running.Contains(index))
            {
                open.Add(index);
            }
        }
    }
}
