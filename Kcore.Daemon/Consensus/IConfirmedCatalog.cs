namespace Kcore.Daemon.Consensus;

/// <summary>Reads the catalog without missing anything that the log has committed.</summary>
internal interface IConfirmedCatalog
{
    /// <inheritdoc cref="ConfirmedCatalog.ReadAsync"/>
    Task<ConfirmedView> ReadAsync(TimeSpan timeout, CancellationToken token);
}
