"""fsspec's own tests for a file system, on the cluster of SKUA_CONFIG. python_test.py runs them with pytest."""
import uuid

import pytest
import skuafs
from fsspec.tests import abstract


class TestSkua(abstract.AbstractFixtures, abstract.AbstractCopyTests, abstract.AbstractGetTests, abstract.AbstractPutTests,
               abstract.AbstractOpenTests, abstract.AbstractPipeTests):
    @pytest.fixture
    def fs(self):
        return skuafs.SkuaFileSystem()

    @pytest.fixture
    def fs_path(self, fs):
        fs.mkdir(path := f"/{uuid.uuid4()}")
        return path
