namespace Kcore.SystemTests.Ui;

/// <summary>A test of the web UI with made-up data, which <c>kctl ui</c> serves.</summary>
public abstract class PageTest : IAsyncLifetime
{
    private MadeUpCluster? _cluster;
    private Browser? _page;

    private protected MadeUpCluster Cluster => _cluster ?? throw new InvalidOperationException("OpenAsync comes first");

    private protected Browser Page => _page ?? throw new InvalidOperationException("OpenAsync comes first");

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await (_page?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_cluster?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    /// <summary>Must be the first call of every test.</summary>
    /// <param name="data">Null means <see cref="MadeUpData.Office"/>.</param>
    private protected async Task OpenAsync(string view, Action<MadeUpCluster>? data = null, int port = 0)
    {
        Chromium.Require();
        _cluster = await MadeUpCluster.StartAsync(data ?? MadeUpData.Office);
        _page = await Browser.OpenAsync(_cluster.Socket, _cluster.Directory, port);
        await _page.GoAsync(view);
    }
}
