using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Kcore.Client;

/// <summary>
/// The certificate authorities that this host trusts. Streams between nodes and servers with a pin do not need them. But .NET reads all
/// of them before the first TLS stream of any kind, which takes longer than a command of kctl. So they are hidden from .NET, and read
/// here when a download needs them.
/// </summary>
public static class HostAuthorities
{
    // The variables and the defaults of OpenSSL (SSL_CTX_set_default_verify_paths(3)) on Debian.
    private const string FileVariable = "SSL_CERT_FILE";
    private const string DirectoryVariable = "SSL_CERT_DIR";
    private const string DefaultFile = "/etc/ssl/certs/ca-certificates.crt";
    private const string DefaultDirectory = "/etc/ssl/certs";

    /// <summary>Hides the authorities from .NET. Call this before the first TLS stream, while no other thread reads the environment.</summary>
    public static void Hide()
    {
        // This makes .NET copy the environment. The copy, which Read and the programs that this process starts use, keeps the original values.
        _ = Environment.GetEnvironmentVariables();
        foreach (string variable in (ReadOnlySpan<string>)[FileVariable, DirectoryVariable])
        {
            if (SetVariable(variable, "", overwrite: 1) != 0)
            {
                throw new InvalidOperationException($"setenv {variable}: {Marshal.GetLastPInvokeErrorMessage()}");
            }
        }
    }

    /// <summary>Returns the rules for a server that one of the host's authorities must have certified.</summary>
    public static X509ChainPolicy MakePolicy() => MakePolicy(
        Environment.GetEnvironmentVariable(FileVariable) ?? DefaultFile, Environment.GetEnvironmentVariable(DirectoryVariable) ?? DefaultDirectory);

    public static X509ChainPolicy MakePolicy(string file, string directories)
    {
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.AddRange(Read(file, directories));
        return policy;
    }

    /// <summary>Reads the certificates of a file and of all files of directories, in PEM format. Like OpenSSL, ignores files that it cannot read.</summary>
    /// <param name="directories">One path, or several with colons between them.</param>
    private static X509Certificate2Collection Read(string file, string directories)
    {
        var found = new Dictionary<string, X509Certificate2>(StringComparer.Ordinal);
        IEnumerable<string> listed = directories.Split(':').Where(Directory.Exists).SelectMany(Directory.GetFiles);
        foreach (string path in listed.Prepend(file))
        {
            var certificates = new X509Certificate2Collection();
            try
            {
                certificates.ImportFromPemFile(path);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
            {
                continue;
            }

            foreach (X509Certificate2 certificate in certificates)
            {
                // Most are there several times: in a file with all of them, in a file of their own, and under a name that contains their hash.
                if (!found.TryAdd(certificate.Thumbprint, certificate))
                {
                    certificate.Dispose();
                }
            }
        }

        return [.. found.Values];
    }

    // Use DllImport, because LibraryImport would generate unsafe code, which only Kcore.Netlink may contain. .NET's own method does not change what
    // native libraries see.
    [DllImport("libc", EntryPoint = "setenv", SetLastError = true, BestFitMapping = false, ThrowOnUnmappableChar = true)]
    private static extern int SetVariable([MarshalAs(UnmanagedType.LPUTF8Str)] string name, [MarshalAs(UnmanagedType.LPUTF8Str)] string value, int overwrite);
}
