namespace Kcore.Transfers;

/// <summary>Holds back the output of work that runs beside other work, until that of the earlier work is complete. Thread-safe.</summary>
public sealed class OutputTurn
{
    private readonly Lock _gate = new();
    private List<Action>? _held = [];

    /// <summary>Writes now, or when the turn begins.</summary>
    public void Write(Action write)
    {
        lock (_gate)
        {
            if (_held is null)
            {
                write();
            }
            else
            {
                _held.Add(write);
            }
        }
    }

    /// <summary>Drops progress before the turn, because it would be outdated.</summary>
    public void Show(Action show)
    {
        lock (_gate)
        {
            if (_held is null)
            {
                show();
            }
        }
    }

    public void Begin()
    {
        lock (_gate)
        {
            _held?.ForEach(write => write());
            _held = null;
        }
    }
}
