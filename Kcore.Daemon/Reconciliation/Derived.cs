namespace Kcore.Daemon.Reconciliation;

/// <summary>A result that depends only on one immutable snapshot. It is computed again when the snapshot is another object. Thread-safe.</summary>
internal sealed class Derived<TSource, TResult>(Func<TSource, TResult> compute)
    where TSource : class
{
    private volatile Known? _known;

    public TResult Of(TSource source)
    {
        Known? known = _known;
        if (known is null || !ReferenceEquals(known.Source, source))
        {
            _known = known = new Known(source, compute(source));
        }

        return known.Result;
    }

    private sealed record Known(TSource Source, TResult Result);
}
