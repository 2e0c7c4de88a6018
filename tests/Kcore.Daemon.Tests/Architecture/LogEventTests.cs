using System.Reflection;
using Kcore.Daemon.Hosting;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Tests.Architecture;

public sealed class LogEventTests
{
    [Fact]
    public void Each_log_event_has_its_own_number()
    {
        int[] numbers =
        [
            .. from type in typeof(DaemonLog).Assembly.GetTypes()
               from method in type.GetTypeInfo().DeclaredMethods
               from message in method.GetCustomAttributes<LoggerMessageAttribute>()
               select message.EventId,
        ];

        Assert.NotEmpty(numbers);
        Assert.Distinct(numbers);
    }
}
