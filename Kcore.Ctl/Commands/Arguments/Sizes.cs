using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Arguments;

/// <summary>Parses the sizes in command line flags.</summary>
internal static class Sizes
{
    /// <param name="flag">The flag as typed by the user, for error messages.</param>
    /// <param name="bareUnit">Number of bytes in the unit that applies to a number without a unit.</param>
    /// <param name="present">Returns the size to which <c>+5G</c> is added. Null if the object is new.</param>
    /// <returns>Null if the flag was not given.</returns>
    public static long? Parse(string flag, string? text, long bareUnit, Func<long>? present = null)
    {
        if (text is null)
        {
            return null;
        }

        if (!text.StartsWith('+'))
        {
            ByteSize.Reading size = ByteSize.Read(text, bareUnit);
            return size.Bytes ?? throw CommandFailure.Instead($"{flag} {size.Problem}", text, size.Better);
        }

        if (present is null)
        {
            throw CommandFailure.Instead($"{flag} needs the whole size here; only kctl set adds to a size", text, text[1..]);
        }

        ByteSize.Reading growth = ByteSize.Read(text[1..], bareUnit);
        long added = growth.Bytes ?? throw CommandFailure.Instead($"{flag} {growth.Problem}", text, $"+{growth.Better}");
        long before = present();
        return added <= long.MaxValue - before ? before + added : throw CommandFailure.Instead($"{flag} is too large", text, "+4G");
    }
}
