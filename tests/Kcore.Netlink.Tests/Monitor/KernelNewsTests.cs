using System.Net;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Route;

namespace Kcore.Netlink.Tests.Monitor;

public sealed class KernelNewsTests
{
    [Fact]
    public void Every_kind_of_change_is_told_once()
    {
        using KernelSandbox box = KernelSandbox.Open();
        using KernelNews news = box.Namespace.Run(KernelNews.Open);
        Assert.False(news.Take());
        box.Do(batch => batch.CreateBridge(new BridgeSpec { Name = "b0", Index = 10 }));
        Told();
        box.Do(batch => batch.ReplaceAddress(10, IPAddress.Parse("10.1.0.1"), 24));
        Told();
        box.Do(batch => batch.DeleteLink(10));
        Told();

        void Told()
        {
            Assert.True(news.Take());
            Assert.False(news.Take());
        }
    }

    [Fact]
    public void More_changes_than_the_queue_holds_are_told_too()
    {
        using KernelSandbox box = KernelSandbox.Open();
        using KernelNews news = box.Namespace.Run(KernelNews.Open);
        box.Do(batch =>
        {
            for (int i = 10; i < 210; i++)
            {
                batch.CreateBridge(new BridgeSpec { Name = $"b{i}", Index = i });
            }
        });
        Assert.True(news.Take());
        Assert.False(news.Take());
        box.Do(batch => batch.DeleteLink(10));
        Assert.True(news.Take());
    }
}
