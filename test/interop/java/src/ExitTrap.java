// SPDX-License-Identifier: Apache-2.0

import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.constant.ClassDesc;
import java.lang.invoke.MethodHandles;
import org.apache.rocketmq.srvutil.ShutdownHookThread;

/**
 * Keeps this JVM running when mqadmin calls System.exit, as it does after printing a command's usage.
 *
 * <p>In Apache's jars, only ServerUtil makes that call for mqadmin. The trap defines a copy of that class
 * which calls {@link #exit} instead, so it must be installed before anything loads the original.
 */
public final class ExitTrap {
    private ExitTrap() {
    }

    static void install() {
        ClassFile files = ClassFile.of();
        Class<?> neighbour = ShutdownHookThread.class;  // A lookup defines classes only in its own package.
        try (InputStream original = neighbour.getResourceAsStream("ServerUtil.class")) {
            byte[] copy = files.transformClass(files.parse(original.readAllBytes()),
                ClassTransform.transformingMethodBodies(ExitTrap::redirect));
            MethodHandles.privateLookupIn(neighbour, MethodHandles.lookup()).defineClass(copy);
        } catch (IOException | IllegalAccessException error) {
            throw new IllegalStateException("cannot replace ServerUtil", error);
        }
    }

    private static void redirect(CodeBuilder code, CodeElement element) {
        if (element instanceof InvokeInstruction call && call.owner().name().equalsString("java/lang/System")
            && call.name().equalsString("exit")) {
            code.invokestatic(ClassDesc.of(ExitTrap.class.getName()), "exit", call.typeSymbol());
        } else {
            code.with(element);
        }
    }

    /** Replaces System.exit. It is public because ServerUtil is in another package. */
    public static void exit(int status) {
        throw new Exit(status);
    }

    /** Thrown instead of exiting the process. It is an Error because commands catch Exception. */
    static final class Exit extends Error {
        private static final long serialVersionUID = 1L;
        final int status;

        Exit(int status) {
            this.status = status;
        }
    }
}
