# shellcheck shell=bash
# Parts that the disk images of all test guests consist of. PACKAGES is the directory with the unpacked packages of Debian's cloud
# kernel, busybox-static, systemd-boot-efi, syslinux and syslinux-common.

EFI_SYSTEM_PARTITION=C12A7328-F81F-11D2-BA4B-00A0C93EC93B

# make_initrd PACKAGES ROOTFS OUT MODULE...: an initial RAM disk with busybox, the files below ROOTFS, and kernel modules, whose names
# are in /modules/order in the order in which they must be loaded. Modules that are built into the kernel are left out.
make_initrd() {
  local packages=$1 rootfs=$2 out=$3 root module applet
  shift 3
  root=$(mktemp -d)
  cp -r "$rootfs/." "$root"
  mkdir -p "$root"/{bin,dev,proc,sys,run,tmp,var/run,modules}
  cp "$packages/bin/busybox" "$root/bin/"
  while read -r applet; do
    [[ $applet == busybox ]] || ln -s busybox "$root/bin/$applet"
  done < <("$packages/bin/busybox" --list)
  for module in "$@"; do
    if grep -q "/$module\.ko$" "$packages"/lib/modules/*/modules.builtin; then continue; fi
    find "$packages/lib/modules" \( -name "$module.ko" -o -name "$module.ko.xz" \) -exec cp {} "$root/modules/" \;
    [[ ! -e $root/modules/$module.ko.xz ]] || "$packages/bin/busybox" unxz "$root/modules/$module.ko.xz"
    [[ -e $root/modules/$module.ko ]] || { echo "the kernel package has no module $module" >&2; return 1; }
    echo "$module" >> "$root/modules/order"
  done
  (cd "$root" && find . | LC_ALL=C sort | cpio --quiet -o -H newc -R 0:0) > "$out"
  rm -rf "$root"
}

# make_boot_partition PACKAGES INITRD OPTIONS OUT: an EFI system partition of 40 MiB with a boot loader at the path that every firmware
# tries, and a second boot loader for BIOS, which boots in half the time where the processor is emulated.
make_boot_partition() {
  local packages=$1 initrd=$2 options=$3 out=$4 files kernels
  files=$(mktemp -d)
  kernels=("$packages"/boot/vmlinuz-*)
  printf 'timeout 0\ndefault linux.conf\n' > "$files/loader.conf"
  printf 'title Linux\nlinux /vmlinuz\ninitrd /initrd\noptions %s\n' "$options" > "$files/linux.conf"
  printf 'DEFAULT linux\nLABEL linux\nLINUX /vmlinuz\nINITRD /initrd\nAPPEND %s\n' "$options" > "$files/syslinux.cfg"
  # FAT32 needs at least 33 MiB.
  truncate -s 40M "$out"
  mkfs.vfat -F 32 -n ESP "$out" > /dev/null
  mmd -i "$out" ::EFI ::EFI/BOOT ::loader ::loader/entries
  mcopy -i "$out" "$packages/usr/lib/systemd/boot/efi/systemd-bootx64.efi" ::EFI/BOOT/BOOTX64.EFI
  mcopy -i "$out" "$files/loader.conf" ::loader/
  mcopy -i "$out" "$files/linux.conf" ::loader/entries/
  mcopy -i "$out" "${kernels[0]}" ::vmlinuz
  mcopy -i "$out" "$initrd" ::initrd
  mcopy -i "$out" "$files/syslinux.cfg" ::
  "$packages/usr/bin/syslinux" --install "$out"
  rm -rf "$files"
}

# make_disk PACKAGES OUT BOOT [ROOT]: a raw disk with a GUID partition table, the boot partition, and the root file system behind it.
make_disk() {
  local packages=$1 out=$2 boot=$3 root=${4:-} table size=42
  table="label: gpt
start=1MiB, size=40MiB, type=$EFI_SYSTEM_PARTITION, attrs=LegacyBIOSBootable"
  if [[ -n $root ]]; then
    size=$((size + $(stat -c %s "$root") / 1048576))
    table+=$'\nstart=41MiB, type=linux'
  fi
  truncate -s "${size}M" "$out"
  # sfdisk leaves the boot code in the first sector alone.
  dd if="$packages/usr/lib/syslinux/mbr/gptmbr.bin" of="$out" conv=notrunc status=none
  sfdisk --quiet --wipe-partitions never "$out" <<< "$table"
  dd if="$boot" of="$out" bs=1M seek=1 conv=notrunc,sparse status=none
  [[ -z $root ]] || dd if="$root" of="$out" bs=1M seek=41 conv=notrunc,sparse status=none
}
