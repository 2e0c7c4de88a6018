using Kcore.Bench.Wide;
using Kcore.TestKit;

// Times each feature through kctl, HTTPS and the requests of the web UI, with few objects and then with ten times as many.
var options = ProgramArguments.Read(args, "Measures what users wait for, at two sizes.", line => (
    Filter: line.Text("--filter", "Only the rows whose name contains one of these comma-separated words") ?? "",
    IsSmall: line.Flag("--small", "Only the small size")));

await using WideLab lab = await WideLab.CreateAsync();
var meter = new Meter(lab, options.Filter);
foreach (Size size in options.IsSmall ? [Size.Small] : (Size[])[Size.Small, Size.Large])
{
    meter.Begin(size);
    await lab.FillAsync(size, meter);
    await new Reads(lab, meter).RunAsync();
    await new Changes(lab, meter).RunAsync(size);
}

meter.Print();
