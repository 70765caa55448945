/* The first segment is the whole file, and `settings` is its end, so static-program.ts can append them. The zeroed memory lies far behind. */
ENTRY(_start)
PHDRS {
  file PT_LOAD FILEHDR PHDRS FLAGS(5);
  memory PT_LOAD FLAGS(6);
  stack PT_GNU_STACK FLAGS(6);
}
SECTIONS {
  . = 0x400000 + SIZEOF_HEADERS;
  .text : { *(.text*) *(.rodata*) . = ALIGN(8); settings = .; } :file
  . = 0x420000;
  .bss : { *(.bss*) } :memory
  /DISCARD/ : { *(.comment) *(.eh_frame*) *(.note*) }
}
