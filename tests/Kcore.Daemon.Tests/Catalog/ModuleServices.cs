using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kcore.Daemon.Tests.Catalog;

internal static class ModuleServices
{
    /// <summary>Registers the services of a module, but none of its loops.</summary>
    public static IServiceCollection WithoutLoops(this IServiceCollection services, Func<IServiceCollection, IServiceCollection> addRoom)
    {
        foreach (ServiceDescriptor service in addRoom(new ServiceCollection()).Where(s => s.ServiceType != typeof(IHostedService)))
        {
            services.Add(service);
        }

        return services;
    }
}
