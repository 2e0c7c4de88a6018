using System.Text.RegularExpressions;

namespace Kcore.TestKit.Vms;

/// <summary>
/// A boot sector that increments a counter in its TPM 2.0 nine times a second. After each step it writes to its disk, and then reports the counter on its
/// console. With a new TPM it begins at 1. It ignores the power button.
/// </summary>
public static partial class TpmGuest
{
    public const string Program = "/usr/bin/swtpm";

    public static byte[] Sector { get; } = BootSector.Make(
    [
        0x31, 0xc0,             //       xor  ax, ax
        0x8e, 0xd8,             //       mov  ds, ax
        0x8e, 0xc0,             //       mov  es, ax
        0xbf, 0x54, 0x7c,       //       mov  di, define     ; fails if the counter exists
        0xe8, 0x3f, 0x00,       //       call tpm
        0xfb,                   // next: sti
        0xf4,                   //       hlt
        0xf4,                   //       hlt
        0xbf, 0x89, 0x7c,       //       mov  di, count
        0xe8, 0x36, 0x00,       //       call tpm
        0xbf, 0xb0, 0x7c,       //       mov  di, read
        0xe8, 0x30, 0x00,       //       call tpm
        0xb8, 0x01, 0x03,       //       mov  ax, 0x301      ; write the answer to the second sector
        0xbb, 0x00, 0x80,       //       mov  bx, 0x8000
        0xb9, 0x02, 0x00,       //       mov  cx, 2
        0xba, 0x80, 0x00,       //       mov  dx, 0x80
        0xcd, 0x13,             //       int  0x13
        0x72, 0xe1,             //       jc   next
        0xfa,                   //       cli
        0xba, 0xf8, 0x03,       //       mov  dx, 0x3f8
        0xb0, 0x23,             //       mov  al, '#'
        0xee,                   //       out  dx, al
        0xbe, 0x1a, 0x80,       //       mov  si, 0x801a     ; the last two bytes of the counter
        0xb9, 0x02, 0x00,       //       mov  cx, 2
        0xac,                   // say:  lodsb
        0xd4, 0x10,             //       aam  16
        0x05, 0x61, 0x61,       //       add  ax, 'aa'
        0x86, 0xe0,             //       xchg al, ah
        0xee,                   //       out  dx, al
        0x88, 0xe0,             //       mov  al, ah
        0xee,                   //       out  dx, al
        0xe2, 0xf2,             //       loop say
        0xb0, 0x0a,             //       mov  al, 10
        0xee,                   //       out  dx, al
        0xeb, 0xc1,             //       jmp  next
        0xb8, 0x02, 0xbb,       // tpm:  mov  ax, 0xbb02     ; TCG_PassThroughToTPM
        0xbe, 0x00, 0x80,       //       mov  si, 0x8000
        0xcd, 0x1a,             //       int  0x1a
        0xc3,                   //       ret

        // define: TPM2_NV_DefineSpace for a counter of 8 bytes that the owner may use
        .. Call(0x2a, [], [0, 0, 0, 14, .. Counter, 0, 11, 2, 2, 0, 0x12, 0, 0, 0, 8]),
        .. Call(0x34, Counter, []),             // count: TPM2_NV_Increment
        .. Call(0x4e, Counter, [0, 8, 0, 0]),   // read: TPM2_NV_Read
    ]);

    private static byte[] Counter => [1, 0, 0, 1];

    /// <summary>Returns the values that the guest has reported in a log of its console.</summary>
    public static int[] CountsIn(string log) =>
        [.. Line().Matches(log).Select(m => m.Value[1..].Aggregate(0, (number, digit) => (16 * number) + digit - 'a'))];

    /// <summary>Returns the argument of the BIOS for a command of the owner, who has an empty password.</summary>
    private static byte[] Call(byte code, byte[] handle, byte[] parameters)
    {
        byte[] rest = [0, 0, 1, code, 0x40, 0, 0, 1, .. handle, 0, 0, 0, 9, 0x40, 0, 0, 9, 0, 0, 0, 0, 0, .. parameters];
        byte[] command = [0x80, 2, 0, 0, 0, (byte)(6 + rest.Length), .. rest];
        return [(byte)(8 + command.Length), 0, 0, 0, 0, 1, 0, 0, .. command];
    }

    [GeneratedRegex("#[a-p]{4}", RegexOptions.None, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Line();
}
