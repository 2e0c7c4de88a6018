namespace Kcore.SystemTests.Lab;

/// <summary>Hosts that several tests use one after the other. They are created at the first use, and again after any test has failed.</summary>
public abstract class SharedFixture : IAsyncLifetime
{
    private int? _failures;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    /// <summary>Removes the hosts. Idempotent.</summary>
    public abstract ValueTask DisposeAsync();

    /// <summary>Must be called after each test, so that a crash fails the test that has caused it.</summary>
    public abstract Task ThrowIfCrashedAsync();

    /// <summary>Must be called before each test.</summary>
    protected async Task RenewAsync()
    {
        int failures = FailureCounter.Count;
        if (_failures != failures)
        {
            await DisposeAsync();
            await CreateAsync();
            _failures = failures;
        }
    }

    protected abstract Task CreateAsync();
}
