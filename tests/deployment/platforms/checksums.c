/* Reads bytes from the file in its argument. For each line `START CUT END` of its input, it prints the checksum of that
 * range twice: computed at once, and continued at the cut. */

#include <stdio.h>

#ifdef HIDES_CRC /* Every ARM processor that qemu emulates has the instructions, so the kernel's answer is changed. */
#include <sys/auxv.h>
#define getauxval(type) (getauxval(type) & ~HWCAP_CRC32)
#endif

#include "model/compiled/crc32c.h"

int main(int count, char **arguments)
{
    static uint8_t bytes[1 << 16];
    FILE *file = count == 2 ? fopen(arguments[1], "rb") : NULL;
    size_t start, cut, end;

    if (file == NULL || fread(bytes, sizeof bytes, 1, file) != 1)
        return 1;
    while (scanf("%zu %zu %zu", &start, &cut, &end) == 3)
        printf("%u %u\n", crc32c_extend(0, bytes + start, end - start),
               crc32c_extend(crc32c_extend(0, bytes + start, cut - start), bytes + cut, end - cut));
    return 0;
}
