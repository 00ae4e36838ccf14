/* block_fuzz.c - any bytes with a correct checksum as a block: the decoder refuses them, or gives
 * valid samples that survive being encoded again. */
#include "tests/block_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    static struct block_coder *coder;
    if (!coder)
        coder = block_coder_new();
    kit_is_block_accepted(coder, (struct str){data, n});
    return 0;
}
