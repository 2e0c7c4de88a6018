using System.Security.Cryptography;
using System.Text;

namespace Kcore.Ctl.Tests;

/// <summary>
/// A repository of restic with the password "correct horse". Its key has tiny parameters for scrypt, because a key of <c>restic init</c>
/// costs half a second of CPU time in each call.
/// </summary>
internal static class EmptyRepository
{
    private const string Salt = "fpm44OiXVNECl7pT9aOxHOrFHB2mK4o243GP8kRZyH1Go/T1XLpSQEBPKMghgvKQL0b69Rb4GxckyKLZpkL/dQ==";

    private const string Key =
        "8LjLi+0rgRgFMEHySP9rn28tB8nYoQQGoA1IJarlyi4nTvDJ4xL8NYyUDC8uU2zFCINjwXKn7eDrNhNTVDcedXtjxoJBd0sYPrhX1OxldNcUxoWvDzFKtKyD"
        + "H+/LoNLExjbTayJoOjYJgHZ37vtb+BmRxJJxP0xYqLg8NMxOm1CCic8OQoL4Al9WHo0XLl0aruCnu4u7n9NECxlI3WMy7g==";

    private const string Config =
        "WVnTL0h1Gig13zS7Sznp4m6UMbHp1KDlnfKfB7tC+ZQqvDyD1KsxphYhCXysz3ic+zKpNHRYek4jln5R9ssxz6L2FqmQkDVJZlerE5FWJrP6upLXN2uRaYtF"
        + "j1ZJRWqROQLCcAnqibI/oZr85wYyPAbw1I99pZDwOGSnfiLz4Za69183/7fhqCyhmRs8G30+mdutUmWUAbJSK64=";

    public static void Create(string path)
    {
        Array.ForEach(["data", "index", "keys", "locks", "snapshots"], folder => Directory.CreateDirectory($"{path}/{folder}"));
        byte[] key = Encoding.ASCII.GetBytes($$"""{"kdf":"scrypt","N":16,"r":1,"p":1,"salt":"{{Salt}}","data":"{{Key}}"}""");
        File.WriteAllBytes($"{path}/keys/{Convert.ToHexStringLower(SHA256.HashData(key))}", key);
        File.WriteAllBytes($"{path}/config", Convert.FromBase64String(Config));
    }
}
