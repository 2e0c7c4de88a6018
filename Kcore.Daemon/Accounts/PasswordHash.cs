using System.Security.Cryptography;
using System.Text;
using Kcore.Daemon.Catalog;

namespace Kcore.Daemon.Accounts;

/// <summary>The slow, salted hash of a password. The names of its properties are stored.</summary>
/// <param name="Salt">In hexadecimal. It also identifies the password to which a login belongs.</param>
internal sealed record PasswordHash(string Algorithm, int Iterations, string Salt, string Hash)
{
    /// <summary>In UTF-16 code units. The longest password fits into the body of a login even if JSON escapes all of it.</summary>
    public const int LengthMin = 10, LengthMax = 128;

    private const string Pbkdf2 = "pbkdf2-sha512";

    /// <summary>The count is at least that of OWASP's Password Storage Cheat Sheet. The upper limit bounds the work for a stored hash.</summary>
    private const int IterationsNew = 220_000, IterationsMax = 5_000_000;

    private const int SaltDigits = 32, HashBytes = 64;

    /// <summary>Matches no password, but takes as long as a real hash. The time of a refusal then does not reveal which users exist.</summary>
    public static PasswordHash None { get; } = new(Pbkdf2, IterationsNew, new string('0', SaltDigits), "");

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static void CheckNew(string password)
    {
        if (password.Length > LengthMax || password.EnumerateRunes().Count() < LengthMin)
        {
            throw Errors.Invalid($"a password needs {LengthMin} to {LengthMax} characters");
        }
    }

    public static PasswordHash Of(string password)
    {
        PasswordHash salted = None with { Salt = RandomNumberGenerator.GetHexString(SaltDigits, lowercase: true) };
        return salted with { Hash = salted.Derive(password) };
    }

    public bool Matches(string password) => Algorithm == Pbkdf2 && Iterations is > 0 and <= IterationsMax
        && CryptographicOperations.FixedTimeEquals(Encoding.ASCII.GetBytes(Derive(password)), Encoding.ASCII.GetBytes(Hash));

    /// <summary>Keeps the hash out of logs.</summary>
    public override string ToString() => Algorithm;

    private string Derive(string password) => Convert.ToHexStringLower(
        Rfc2898DeriveBytes.Pbkdf2(Encoding.UTF8.GetBytes(password), Encoding.ASCII.GetBytes(Salt), Iterations, HashAlgorithmName.SHA512, HashBytes));
}
