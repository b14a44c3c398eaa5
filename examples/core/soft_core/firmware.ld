/* One image from address 0, where the processor starts. It includes the zeros of .bss. */
ENTRY(start)
SECTIONS { .image 0 : { *(.start) *(.text* .rodata* .srodata* .data* .sdata* .bss* .sbss*) } }
